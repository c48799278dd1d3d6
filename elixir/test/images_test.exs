# The nodes of this test load this module from its binary.
{:module, _, machine, _} =
  defmodule Trunkline.Machine do
    @moduledoc "Runs on a node that stands for the machines of one image. All nodes append their events to one file."

    use GenServer

    def boot(name, file) do
      :persistent_term.put(:events, file)
      for handler <- :logger.get_handler_ids(), do: :logger.remove_handler(handler)
      :ok = :logger.add_handler(:events, __MODULE__, %{})
      {:ok, _} = :net_kernel.start([name, :longnames])
      {:ok, _} = GenServer.start(__MODULE__, false, name: Trunkline.Agent)
      {:ok, tree} = Supervisor.start_link([Trunkline.Singleton.Images], strategy: :one_for_one, name: :tree)
      Process.unlink(tree)
    end

    def run(id, how) do
      {:ok, _} = Supervisor.start_child(:tree, {Trunkline.Singleton, %{id: id, start: {__MODULE__, :copy, [id, how]}}})
    end

    def copy(id, :ignore), do: with(:ok <- note("ignore #{id}"), do: :ignore)
    def copy(id, :run), do: :proc_lib.start_link(__MODULE__, :live, [id])

    def live(id) do
      Process.flag(:trap_exit, true)
      note("start #{id}")
      :proc_lib.init_ack({:ok, self()})
      receive do: ({:EXIT, _, _} -> note("stop #{id}"))
    end

    def log(%{msg: {:string, text}}, _config), do: note("log #{text}")
    def log(_report, _config), do: :ok

    defp code, do: if(node() == :"app@127.0.0.1", do: "not_registered", else: "other_image")
    defp note(event), do: File.write!(:persistent_term.get(:events), "#{node()} #{event}\n", [:append])

    # In place of the agent. It counts the requests for its status.
    def init(sees?), do: {:ok, {sees?, 0}}

    def handle_call({:await, _}, _from, state), do: {:reply, :ok, state}
    def handle_call({:sees, sees?}, _from, {_, polls}), do: {:reply, :ok, {sees?, polls}}
    def handle_call(:polls, _from, {_, polls} = state), do: {:reply, polls, state}

    def handle_call({:status, _}, _from, {sees?, polls}) do
      peers = if sees?, do: [%{node: "#{node()}", reason: %{code: code()}}], else: []
      {:reply, {:ok, %{topologies: [%{peers: peers}]}}, {sees?, polls + 1}}
    end
  end

defmodule Trunkline.ImagesTest do
  # All images share one EPMD of the test's own, and each has its own cookie.
  # interop/tests/strategies/deploys/fly.rs has machines with agents.
  use ExUnit.Case, async: true

  alias Trunkline.Machine
  alias Trunkline.Singleton.{Images, Mark}

  @moduletag timeout: 180_000

  @machine machine

  setup do
    file = Path.join(System.tmp_dir!(), "trunkline-images-#{System.pid()}-#{System.unique_integer([:positive])}")
    File.write!(file, "")
    on_exit(fn -> File.rm(file) end)
    Process.put(:file, file)
    start_epmd()
  end

  test "a singleton stays with the old image until that stops, also in a rollback, and the log says so" do
    old = image("app-2")
    run(old, :job)
    until(fn -> events() == ["app-2 start job"] end)

    new = image("app-3")
    run(new, :job)
    until_waiting("app-3")
    assert log() =~ ~s(calls from this node fail · :job, with app-2 · finish the deploy;)
    stop(old)
    until(fn -> "app-3 start job" in events() end)

    run(image("app-1"), :job)
    until_waiting("app-1")
    until_polled(new)
    assert events() == ["app-2 start job", "app-2 stop job", "app-3 start job"]

    :peer.cast(new, :erlang, :halt, [])
    until(fn -> "app-1 start job" in events() end)
  end

  test "only one of two waiting images starts, as after a halted deploy" do
    old = image("app-1")
    run(old, :job)
    until(fn -> events() != [] end)
    waiting = [image("app-2"), image("app-3")]
    for node <- waiting, do: run(node, :job)
    Enum.each(["app-2", "app-3"], &until_waiting/1)

    # Both poll at the same moment.
    for node <- waiting, do: call(node, :sys, :suspend, [Images])
    stop(old)
    until(fn -> marks() == [] end)
    for node <- waiting, do: call(node, Images, :keep_apart, [:always])
    for node <- waiting, do: :peer.cast(node, :sys, :resume, [Images])

    until(fn -> length(events()) > 2 end)
    holders = for node <- waiting, do: map_size(call(node, :sys, :get_state, [Images]).holders)
    assert {Enum.sum(holders), length(events())} == {1, 3}
  end

  test "the new image starts a singleton that the old one lacks or ignores" do
    old = image("app-1")
    run(old, :job)
    run(old, :off, :ignore)
    until(fn -> log() =~ "returns :ignore" and marks() == [name(:job, "app-1")] end)

    new = image("app-2")
    run(new, :added)
    run(new, :off)
    until(fn -> "app-2 start added" in events() and "app-2 start off" in events() end)
    refute log() =~ "stays with another image"
  end

  test "of two images that have started unaware of each other, the lower name keeps its copy" do
    nodes = for name <- ["app-1", "app-2"], do: image(name, sees?: false)
    for node <- nodes, do: run(node, :job)
    until(fn -> length(events()) == 2 end)

    for node <- nodes, do: call(node, GenServer, :call, [Trunkline.Agent, {:sees, true}])
    until_waiting("app-2")
    assert Enum.drop(events(), 2) == ["app-2 stop job"]
  end

  test "there is no mark and no poll until the agent keeps images apart" do
    node = image("app-1", apart: :never)
    run(node, :job)
    until(fn -> events() != [] end)
    assert {marks(), polls(node), call(node, :sys, :get_state, [Images]).timer} == {[], 0, nil}

    # As for a singleton above the child.
    call(node, Images, :keep_apart, [:always])
    until(fn -> marks() != [] end)
  end

  test "a name without the image waits for the old image, and has a mark only beside another name" do
    old = image("app-1")
    run(old, :job)
    until(fn -> events() != [] end)

    new = image("app", apart: :beside_other_names)
    run(new, :job)
    until_waiting("app")
    stop(old)
    until(fn -> "app start job" in events() and marks() == [name(:job, "app")] end)

    call(new, GenServer, :call, [Trunkline.Agent, {:sees, false}])
    until(fn -> marks() == [] end)
    assert events() == ["app-1 start job", "app-1 stop job", "app start job"]
  end

  test "the mark has its released form" do
    bits = "29RGR42BH68L8N3QSEKDCTGUARLNM8XZ5IF1COIQMQDK35S"
    assert name(MyApp.Counter, "app-1") == "trunkline-singletons-#{bits}-app-1"
  end

  # The shell ends EPMD when the test's process closes the port.
  defp start_epmd do
    {:ok, listener} = :gen_tcp.listen(0, ip: {127, 0, 0, 1})
    {:ok, port} = :inet.port(listener)
    :ok = :gen_tcp.close(listener)
    Process.put(:epmd, port)

    epmd = Path.join([:code.root_dir(), "erts-#{:erlang.system_info(:version)}", "bin", "epmd"])
    script = ~s("$0" -address 127.0.0.1 -port #{port} & read line; kill $!)
    Port.open({:spawn_executable, "/bin/sh"}, args: ["-c", script, epmd])
    until(fn -> names() != nil end)
  end

  defp names do
    case :gen_tcp.connect({127, 0, 0, 1}, Process.get(:epmd), [:binary, active: false]) do
      {:ok, socket} ->
        :ok = :gen_tcp.send(socket, <<1::16, ?n>>)
        answers = Stream.repeatedly(fn -> :gen_tcp.recv(socket, 0) end)
        answers |> Enum.take_while(&match?({:ok, _}, &1)) |> Enum.map_join(&elem(&1, 1))

      {:error, _} ->
        nil
    end
  end

  defp marks, do: for([name] <- Regex.scan(~r/trunkline-singletons-\S+/, names()), do: name)
  defp name(id, image), do: "trunkline-singletons-#{Integer.to_string(Mark.bits(id), 36)}-#{image}"

  defp image(name, options \\ []) do
    paths = for app <- [:elixir, :logger, :trunkline], do: Application.app_dir(app, "ebin")
    args = ~w(+S 1 +sbwt none -setcookie #{name} -start_epmd false)
    args = args ++ ~w(-kernel inet_dist_use_interface {127,0,0,1}) ++ ["-pa" | paths]
    env = [{~c"ERL_EPMD_PORT", ~c"#{Process.get(:epmd)}"}]
    {:ok, node, _} = :peer.start_link(%{connection: :standard_io, args: Enum.map(args, &to_charlist/1), env: env})

    {:ok, _} = call(node, :application, :ensure_all_started, [:logger])
    call(node, :code, :load_binary, [Machine, [], @machine])
    call(node, Machine, :boot, [:"#{name}@127.0.0.1", Process.get(:file)])
    call(node, GenServer, :call, [Trunkline.Agent, {:sees, Keyword.get(options, :sees?, true)}])
    call(node, Images, :keep_apart, [Keyword.get(options, :apart, :always)])
    node
  end

  defp run(node, id, how \\ :run), do: call(node, Machine, :run, [id, how])
  defp stop(node), do: call(node, Supervisor, :stop, [:tree])
  defp polls(node), do: call(node, GenServer, :call, [Trunkline.Agent, :polls])
  defp call(node, module, function, arguments), do: :peer.call(node, module, function, arguments, :infinity)

  defp log, do: String.replace(File.read!(Process.get(:file)), "@127.0.0.1", "")
  defp events, do: Enum.filter(String.split(log(), "\n"), &(&1 =~ ~r/^\S+ (start|stop) /))

  defp until_waiting(name), do: until(fn -> log() =~ "#{name} log trunkline: a singleton stays with another image" end)

  # Has the node poll, and returns when it has acted on the result.
  defp until_polled(node) do
    call(node, Images, :keep_apart, [:always])
    call(node, :sys, :get_state, [Images, :infinity])
  end

  defp until(condition, deadline \\ System.monotonic_time(:second) + 60) do
    cond do
      condition.() -> :ok
      System.monotonic_time(:second) > deadline -> flunk(log())
      true -> Process.sleep(20) && until(condition, deadline)
    end
  end
end
