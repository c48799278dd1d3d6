defmodule Trunkline.Cache do
  @moduledoc false
  # The binaries that cargo has built, in the user's cache or else in _build. `mix deps.clean --all` leaves both.

  # In seconds. A build touches its lock every second, so an older lock is that of a build that was killed.
  @stale 30

  @spec get(String.t()) :: Path.t() | nil
  def get(key) do
    binary = Path.join([root(), key, "trunkline"])
    if File.exists?(binary), do: binary
  end

  @doc "Stores the file that `build` makes in the folder that it gets. Of two callers at once, only one builds."
  @spec put_new(String.t(), (Path.t() -> Path.t())) :: Path.t()
  def put_new(key, build) do
    folder = Path.join(root(), key)
    [binary, work, lock] = for name <- ~w(trunkline target lock), do: Path.join(folder, name)
    File.mkdir_p!(folder)
    if File.exists?(lock), do: IO.puts(:stderr, "trunkline: waiting for another build of the binary · #{folder}")

    with_lock(lock, fn ->
      unless File.exists?(binary) do
        # After a failure the folder stays, and the next build continues there.
        File.rename!(build.(work), binary)
        File.rm_rf(work)
      end
    end)

    binary
  end

  defp with_lock(lock, work) do
    acquire(lock)
    # Unlike `File.touch/1`, this doesn't create a lock that is gone.
    stat = File.stat!(lock, time: :posix)
    touch = fn -> File.write_stat(lock, %{stat | mtime: System.os_time(:second)}, time: :posix) end
    {:ok, timer} = :timer.apply_interval(1_000, :erlang, :apply, [touch, []])

    try do
      work.()
    after
      :timer.cancel(timer)
      File.rmdir(lock)
    end
  end

  defp acquire(lock) do
    with {:error, :eexist} <- File.mkdir(lock) do
      if stale?(lock), do: File.rm_rf!(lock), else: Process.sleep(250)
      acquire(lock)
    end
  end

  defp stale?(lock) do
    case File.stat(lock, time: :posix) do
      {:ok, stat} -> abs(System.os_time(:second) - stat.mtime) > @stale
      {:error, _} -> false
    end
  end

  defp root, do: of_user() || Path.join(Path.dirname(Mix.Project.build_path()), "trunkline-cache")

  # Some builders have no home, or HOME=/tmp, where another user could put a binary.
  defp of_user do
    folder = :filename.basedir(:user_cache, "trunkline")
    cache = Path.dirname(folder)

    with :absolute <- Path.type(folder),
         false <- Enum.any?([folder, cache, Path.dirname(cache)], &shared?/1),
         :ok <- File.mkdir_p(folder),
         {uid, 0} <- System.cmd("id", ["-u"]),
         %{access: :read_write} = stat <- File.stat!(folder),
         true <- "#{stat.uid}\n" == uid do
      folder
    else
      _ -> nil
    end
  rescue
    _ -> nil
  end

  defp shared?(folder), do: match?({:ok, %{mode: mode}} when Bitwise.band(mode, 0o002) != 0, File.stat(folder))
end
