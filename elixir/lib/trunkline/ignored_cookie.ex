defmodule Trunkline.IgnoredCookie do
  @moduledoc false
  # A `RELEASE_COOKIE` that `erl` takes for a flag. OTP then reads the user's file, or writes a random one.
  # crates/cli/src/doctor/facts.erl has the same rule.

  require Trunkline.Log, as: Log

  @doc "False once the application has set a cookie of its own."
  @spec ignored?() :: boolean()
  def ignored? do
    {given, used} = {System.get_env("RELEASE_COOKIE", ""), Atom.to_string(Node.get_cookie())}
    String.starts_with?(given, "-") and :init.get_argument(:setcookie) != :error and used != given and used == of_user()
  end

  @doc "Warns at the end of the boot, because the application may set its own cookie until then."
  @spec warn() :: :ok
  def warn do
    if ignored?(), do: spawn_link(&warn_after_boot/0)
    :ok
  end

  defp warn_after_boot do
    Process.sleep(200)

    cond do
      match?({:starting, _}, :init.get_status()) ->
        warn_after_boot()

      ignored?() ->
        Log.warning(
          "trunkline: this node uses .erlang.cookie, not RELEASE_COOKIE: it begins with -, which erl takes for a " <>
            "flag · RELEASE_COOKIE · make a new one without a dash in front, and give it to all nodes"
        )

      true ->
        :ok
    end
  end

  defp of_user do
    home = System.get_env("HOME")
    folders = if home, do: [home, :filename.basedir(:user_config, "erlang")], else: []
    texts = for folder <- folders, {:ok, text} <- [File.read(Path.join(folder, ".erlang.cookie"))], do: text
    texts |> List.first("") |> String.trim()
  end
end
