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
    of_system = entries(system_file)
    added = Enum.reject(servers, fn {ip, port} -> port == 53 and {:nameserver, ip} in of_system end)

    cond do
      others != [] or added != [] or search != search_list(of_system) or
          :inet_db.res_option(:resolv_conf) != system_file ->
        line(servers, :inet_db.get_searchlist()) <> "\n" <> line(others, [])

      # Without a search list OTP uses its domain, which comes from the inetrc or from the host's name.
      search == [] and :inet_db.res_option(:domain) != [] ->
        line([], :inet_db.get_searchlist())

      true ->
        nil
    end
  catch
    _kind, _reason -> nil
  end

  defp entries(file), do: for({:ok, entries} <- [:inet_parse.resolv(file)], entry <- entries, do: entry)

  defp search_list(entries) do
    Enum.reduce(entries, [], fn
      {:search, domains}, _earlier -> domains
      {:domain, [_ | _] = domain}, _earlier -> [domain]
      _other, earlier -> earlier
    end)
  end

  defp line(servers, search), do: Enum.map_join(servers, " ", &address/1) <> ";" <> Enum.join(search, " ")

  defp address({{_, _, _, _} = ip, port}), do: "#{:inet.ntoa(ip)}:#{port}"
  defp address({ip, port}), do: "[#{:inet.ntoa(ip)}]:#{port}"
end
