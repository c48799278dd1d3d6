defmodule Trunkline.TlsFlags do
  @moduledoc false
  # The node's flags for TLS, on their way to the agent. The environment doesn't show those of `--erl` or of a nested
  # `-args_file`. crates/agent/src/tls.rs is the other end.

  # `bindir` names the release of OTP, which decides how the last two combine.
  @flags [:bindir, :proto_dist, :ssl_dist_optfile, :ssl_dist_opt]

  @doc "The value for `TRUNKLINE_TLS_FLAGS`: one word in each line. `arguments` are those of `:init.get_arguments/0`."
  @spec text([{atom(), [charlist()]}]) :: String.t()
  def text(arguments) do
    words = for {flag, values} when flag in @flags <- arguments, word <- ["-#{flag}" | values], do: to_string(word)
    words |> hide_passwords() |> Enum.join("\n")
  end

  # The agent only needs to know that there is one.
  defp hide_passwords([key, value | rest]) when key in ~w(client_password server_password) and value != "",
    do: [key, "hidden" | hide_passwords(rest)]

  defp hide_passwords([word | rest]), do: [word | hide_passwords(rest)]
  defp hide_passwords([]), do: []
end
