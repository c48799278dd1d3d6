defmodule :telemetry do
  def execute(event, measurements, _metadata), do: send(:telemetry_handler_table, {event, measurements})
end

defmodule Trunkline.AgentTest do
  use ExUnit.Case

  import ExUnit.CaptureLog

  @moduletag :capture_log

  setup do: on_exit(&Trunkline.Standing.clear/0)

  # Starts a shell script in place of the command.
  defp start_agent(script, mode \\ 0o755) do
    path = Path.join(System.tmp_dir!(), "trunkline-agent-#{System.pid()}")
    File.write!(path, "#!/bin/sh\n" <> script)
    File.chmod!(path, mode)
    on_exit(fn -> File.rm(path) end)
    start_supervised!({Trunkline.Agent, {path, []}}, shutdown: 60_000)
  end

  defp echo(term), do: "echo term:#{Base.encode64(:erlang.term_to_binary(term))}\n"

  defp round_ended, do: echo({:standing, Trunkline.TestStanding.new()})

  test "without an agent the functions return an error" do
    assert Trunkline.status() == {:error, :no_agent}
    assert Trunkline.await(:infinity) == {:error, :no_agent}
  end

  test "measure emits nothing without an agent of the package" do
    Process.register(self(), :telemetry_handler_table)
    assert Trunkline.measure() == :ok

    start_agent(echo(:other_agent) <> "exit 1")
    assert Trunkline.await(:infinity) == {:error, :no_agent}
    assert Trunkline.measure() == :ok
    refute_received {[:trunkline, :cluster], _}
  end

  test "the request for the status also serves the figures" do
    answers = [figures: %{attached: 1}]
    answer = Enum.map_join(answers ++ [status: %{}], &echo/1)
    server = start_agent("while read line && test $line = status; do\n#{answer}done")
    calls = for {request, _} <- answers, do: :gen_server.send_request(server, {request, :infinity})

    for {call, {_, value}} <- Enum.zip(calls, answers),
        do: assert(:gen_server.wait_response(call, 60_000) == {:reply, {:ok, value}})
  end

  test "an agent that has failed or hangs is measured as not attached" do
    Process.register(self(), :telemetry_handler_table)

    for script <- ["exit 1", round_ended() <> "read status; read stop"] do
      start_agent(script)
      Trunkline.await(:infinity)
      assert Trunkline.measure() == :ok
      assert_received {[:trunkline, :cluster], %{attached: 0}}
      stop_supervised!(Trunkline.Agent)
    end
  end

  test "await returns when the first round has ended, and status has a long answer" do
    links = for n <- 1..1000, do: "app@10.0.0.#{n}"
    start_agent("read status\n" <> echo({:status, %{links: links}}) <> round_ended() <> "read stop")
    assert Trunkline.await(0) == {:error, :timeout}
    assert Trunkline.Agent.call(:status, 60_000) == {:ok, %{links: links, first_round_ended: false}}
    assert Trunkline.await(:infinity) == :ok
  end

  test "the crash of a process that a handler has linked to does not end the server of the events" do
    server = Process.whereis(Trunkline.Events)
    {_, crash} = spawn_monitor(fn -> Process.link(server) && exit(:crash) end)
    assert_receive {:DOWN, ^crash, _, _, :crash}, 60_000
    assert :sys.get_state(server, 60_000) == nil
  end

  test "an agent that fails ends the wait, and its message is logged" do
    log =
      capture_log(fn ->
        start_agent("echo 'trunkline: unknown key' >&2; exit 2")
        assert Trunkline.Agent.call(:start, :infinity) == {:error, {:refused, "unknown key"}}
        assert Trunkline.await(:infinity) == {:error, :no_agent}
      end)

    assert log =~ "[error] trunkline: unknown key"
    assert log =~ "ended with status 2, this node goes on without it"
  end

  test "only status 2 with a message, before the start, is a refusal" do
    error = "echo 'trunkline: no' >&2\n"

    for script <- ["exit 2", error <> "exit 1", echo(:started) <> error <> "exit 2", echo(:other_agent) <> "exit 1"] do
      start_agent(script)
      assert Trunkline.await(:infinity) == {:error, :no_agent}
      assert Trunkline.Agent.call(:start, :infinity) in [:ok, {:error, :no_agent}]
      stop_supervised!(Trunkline.Agent)
    end
  end

  test "topologies go through the pipe, and are in no argument and not in the server's state" do
    Application.put_env(:trunkline, :topologies, web: [config: [token: "hush"]])
    on_exit(fn -> Application.delete_env(:trunkline, :topologies) end)

    log =
      capture_log(fn ->
        server = start_agent(~s'read line; echo "trunkline: $* then $line"\n' <> echo(:started) <> "read stop")
        assert Trunkline.Agent.call(:start, :infinity) == :ok
        refute inspect(:sys.get_state(server)) =~ "hush"
      end)

    assert log =~ "text elixir-port --topologies -- #{node()} then #{Trunkline.Topologies.line()}"
  end

  test "dead_after goes into a variable, whatever its type" do
    on_exit(fn -> Application.delete_env(:trunkline, :dead_after) end)

    for {value, text} <- [{10_000, "10000"}, {"10s", "10s"}, {nil, "unset"}, {{10, :s}, "{10, :s}"}, {<<0>>, "<<0>>"}] do
      Application.put_env(:trunkline, :dead_after, value)
      start_agent(~S'echo "trunkline: ${TRUNKLINE_DEAD_AFTER-unset}"; exit 2')
      assert Trunkline.Agent.call(:start, :infinity) == {:error, {:refused, text}}
      stop_supervised!(Trunkline.Agent)
    end

    assert capture_log(fn -> Trunkline.Launch.leave_to("trunkline exec") end) =~ "ignoring this dead_after"
  end

  test "a binary that can't be executed ends the wait" do
    log =
      capture_log(fn ->
        start_agent("", 0o644)
        assert Trunkline.await(:infinity) == {:error, :no_agent}
      end)

    assert log =~ "cannot start the agent: :eacces"
    assert log =~ "chmod +x"
  end

  test "an agent that blocks costs the timeout, and is killed at the stop" do
    server = start_agent("exec sleep 600")
    assert Trunkline.await(10) == {:error, :timeout}
    assert Trunkline.Agent.call(:status, 10) == {:error, :timeout}
    port = :sys.get_state(server).port
    {:os_pid, pid} = Port.info(port, :os_pid)
    stop_supervised!(Trunkline.Agent)
    assert {_, 0} = System.cmd("sh", ["-c", "while kill -0 #{pid} 2>/dev/null; do sleep 0.1; done"])
  end

  test "lines keep their level, and other output is a warning" do
    for {line, level, text} <- [
          {"2026-11-22T01:27:10.123456Z  INFO connected · b@h", :info, "connected · b@h"},
          {"2026-11-22T01:27:10.123456Z ERROR no", :error, "no"},
          {"2026-11-22T01:27:10.123456Z TRACE x", :debug, "x"},
          {"trunkline: warning: odd", :warning, "odd"},
          {"term: unknown", :warning, "term: unknown"},
          {"term:AAAA", :warning, "term:AAAA"},
          {<<"a ", 255>>, :warning, ~S("a \xFF")}
        ] do
      assert Trunkline.Output.parse(line) == {:log, level, text}
    end
  end
end
