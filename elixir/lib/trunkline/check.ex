defmodule Trunkline.Check do
  @moduledoc false
  # Has the binary judge a child's topologies. `--check` in crates/cli/src/verb/elixir_port/mod.rs is the other end.

  require Trunkline.Log, as: Log

  alias Trunkline.{DeadAfter, Launch, Output, Topologies}

  @spec run(keyword()) :: :ok | {:error, String.t()}
  def run([]), do: :ok

  def run(topologies) do
    # A port that fails ends its owner, and a caller that traps exits would get a message.
    with {:ok, launch} <- Launch.for_check(), do: Task.await(Task.async(fn -> ask(launch, topologies) end), :infinity)
  end

  defp ask({binary, options}, topologies) do
    Process.flag(:trap_exit, true)
    args = ~w(--log-format text elixir-port --check --topologies -- #{node()})
    variables = [TRUNKLINE_CHILD: true, TRUNKLINE_CONFIG: options[:config], TRUNKLINE_DEAD_AFTER: DeadAfter.text()]
    env = for {name, value} <- variables, value, do: {to_charlist(name), to_charlist(value)}
    port = Port.open({:spawn_executable, binary}, [:binary, :exit_status, :stderr_to_stdout, args: args, env: env])
    send(port, {self(), {:command, [Topologies.line(topologies), "\n"]}})
    {status, output} = await(port, "")
    said = for line <- String.split(output, "\n", trim: true), do: Output.parse(line)
    mistake = List.last(for {:log, :error, text} <- said, do: text)
    # Otherwise the output is that of the system's loader.
    if status == 0 or mistake != nil, do: warn(for {:log, :warning, text} <- said, do: text)

    cond do
      status == 0 -> :ok
      mistake -> {:error, Launch.mistake(mistake)}
      true -> {:error, "#{binary} is for another system; #{Launch.get_binary()}"}
    end
  catch
    :error, :eacces -> {:error, "Trunkline's binary can't be executed; #{Launch.make_executable(binary)}"}
  end

  defp await(port, output) do
    receive do
      {^port, {:data, data}} -> await(port, output <> data)
      {^port, {:exit_status, status}} -> {status, output}
      {:EXIT, ^port, _} -> {:failed, output}
    end
  end

  defp warn([]), do: :ok

  # `bin/my_app eval` doesn't start the application, and halts without a wait for the log.
  defp warn(warnings) do
    unless Process.whereis(Trunkline.Application), do: Log.note_encoding()
    for text <- warnings, do: Log.warning("trunkline: " <> text)
    Logger.flush()
  end
end
