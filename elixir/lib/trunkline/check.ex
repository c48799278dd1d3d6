defmodule Trunkline.Check do
  @moduledoc false
  # Has the binary judge a child's topologies. `--check` in crates/cli/src/verb/elixir_port.rs is the other end.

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
    variables = [TRUNKLINE_CONFIG: options[:config], TRUNKLINE_DEAD_AFTER: DeadAfter.text()]
    env = for {name, value} <- variables, value, do: {to_charlist(name), to_charlist(value)}
    port = Port.open({:spawn_executable, binary}, [:binary, :exit_status, :stderr_to_stdout, args: args, env: env])
    send(port, {self(), {:command, [Topologies.line(topologies), "\n"]}})
    await(port, binary, "")
  catch
    :error, :eacces -> {:error, "Trunkline's binary can't be executed; #{Launch.make_executable(binary)}"}
  end

  defp await(port, binary, output) do
    receive do
      {^port, {:data, data}} -> await(port, binary, output <> data)
      {^port, {:exit_status, 0}} -> :ok
      {^port, {:exit_status, _}} -> {:error, explain(output, binary)}
      {:EXIT, ^port, _} -> {:error, explain(output, binary)}
    end
  end

  # An older binary refuses the flag, and so doesn't say that it has begun.
  defp explain(output, binary) do
    said = for line <- String.split(output, "\n"), do: Output.parse(line)
    mistake = List.last(for {:log, :error, text} <- said, do: text)

    if mistake && :checking in said,
      do: mistake |> Topologies.name_child() |> Launch.mistake(),
      else: "#{binary} is for another system, or older than the package; #{Launch.get_binary()}"
  end
end
