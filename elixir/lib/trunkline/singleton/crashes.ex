defmodule Trunkline.Singleton.Crashes do
  @moduledoc false
  # Counts the crashes and failed restarts of a singleton's child. A supervisor's own limit counts normal exits too, so
  # over a minute it would stop a healthy task. These functions run in that supervisor, and use its process dictionary.

  # The period is in milliseconds. With a supervisor's 5 s, a child that crashes every few seconds would stay on this node.
  @max_crashes 3
  @period 60_000

  # In milliseconds. A child that sends its supervisor an exit signal is restarted although it lives.
  @exit_limit 1_000

  @doc "Counts how the last start has ended, and says whether another is allowed. It is called before each start."
  @spec allow_start?() :: boolean()
  def allow_start? do
    now = System.monotonic_time(:millisecond)
    {last, times} = Process.get(__MODULE__, {:none, []})
    times = Enum.filter(if(crashed?(last), do: [now | times], else: times), &(now - &1 < @period))
    Process.put(__MODULE__, {:failed, times})
    length(times) <= @max_crashes
  end

  @doc "Notes that the start has worked. A supervisor tells no restart why its child has ended, so a process watches."
  @spec watch(pid()) :: :ok
  def watch(child) do
    {:failed, times} = Process.get(__MODULE__)
    Process.put(__MODULE__, {spawn_link(fn -> keep_reason(child) end), times})
    :ok
  end

  defp crashed?(:none), do: false
  defp crashed?(:failed), do: true

  # `:shutdown` counts, because a supervisor that gives up ends with it. So does `:noproc`, of a child that ended at once.
  defp crashed?(watcher) do
    monitor = Process.monitor(watcher)
    send(watcher, :report)

    receive do
      {:DOWN, ^monitor, _, _, reason} -> reason != :normal
    end
  end

  # When asked, the watcher ends with the child's reason.
  defp keep_reason(child) do
    monitor = Process.monitor(child)

    receive do
      :report -> :ok
    end

    receive do
      {:DOWN, ^monitor, _, _, :normal} -> :ok
      {:DOWN, ^monitor, _, _, reason} -> exit(reason)
    after
      @exit_limit -> exit(:still_alive)
    end
  end
end
