defmodule Trunkline.NameServers do
  @moduledoc false
  # The name servers that `:inet_res` asks, as it does for libcluster and dns_cluster, on their way to the agent.
  # crates/discovery/src/dns/of_node.rs is the other end.

  @doc "The value for `TRUNKLINE_NAME_SERVERS`, or `nil` for those of the system, whose changes the agent follows."
  @spec text(charlist()) :: String.t() | nil
  def text(system_file \\ ~c"/etc/resolv.conf") do
    # OTP reads its `resolv_conf` only before a lookup.
    _ = :inet_db.res_update_conf()
    [servers, others, search] = Enum.map([:nameservers, :alt_nameservers, :search], &:inet_db.res_option/1)
    of_system = servers_and_domains(system_file)
    added = Enum.reject(servers ++ search, &(&1 in of_system))

    if others != [] or added != [] or
         :inet_db.res_option(:resolv_conf) != system_file,
       do: line(servers, :inet_db.get_searchlist()) <> "\n" <> line(others, [])
  catch
    _kind, _reason -> nil
  end

  defp servers_and_domains(file) do
    for {:ok, entries} <- [:inet_parse.resolv(file)], entry <- entries, value <- values(entry), do: value
  end

  defp values({:nameserver, ip}), do: [{ip, 53}]
  defp values({:search, domains}), do: domains
  defp values({:domain, domain}), do: [domain]
  defp values(_other), do: []

  defp line(servers, search), do: Enum.map_join(servers, " ", &address/1) <> ";" <> Enum.join(search, " ")

  defp address({{_, _, _, _} = ip, port}), do: "#{:inet.ntoa(ip)}:#{port}"
  defp address({ip, port}), do: "[#{:inet.ntoa(ip)}]:#{port}"
end
