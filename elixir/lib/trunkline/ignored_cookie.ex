defmodule Trunkline.IgnoredCookie do
  @moduledoc false
  # A `RELEASE_COOKIE` that `erl` takes for a flag. OTP then reads the user's file, or writes a random one.
  # crates/cli/src/doctor/facts.erl has the same rule. With `-nocookie` OTP takes a fixed word instead of that file.

  require Trunkline.Log, as: Log

  @doc "False once the application has set a cookie of its own."
  @spec ignored?() :: boolean()
  def ignored? do
    used = Atom.to_string(Node.get_cookie())
    dash?() and used != System.get_env("RELEASE_COOKIE") and used == of_user()
  end

  @doc "Warns at the end of the boot, because the application may set its own cookie until then."
  @spec warn() :: :ok
  def warn do
    if dash?() or flag?(:nocookie), do: spawn(&warn_after_boot/0)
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

      flag?(:nocookie) and Node.alive?() and Node.get_cookie() == :nocookie ->
        Log.warning(
          "trunkline: this node has no secret cookie, so it admits any node with the same flag · -nocookie · " <>
            "remove the flag, and give the cookie once, without a dash in front"
        )

      true ->
        :ok
    end
  end

  defp dash?, do: String.starts_with?(System.get_env("RELEASE_COOKIE", ""), "-") and flag?(:setcookie)

  defp flag?(name), do: :init.get_argument(name) != :error

  defp of_user do
    home = System.get_env("HOME")
    folders = if home, do: [home, :filename.basedir(:user_config, "erlang")], else: []
    texts = for folder <- folders, {:ok, text} <- [File.read(Path.join(folder, ".erlang.cookie"))], do: text
    texts |> List.first("") |> String.trim()
  end
end
