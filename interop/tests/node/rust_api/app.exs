defmodule Shop do
  def price!("apples"), do: 40
  def price!(item), do: raise(ArgumentError, "no price for #{item}")

  def complain(text) do
    IO.puts("printed #{text}")
    :logger.error("logged #{text}")
    {:ok, task} = Task.start(fn -> receive(do: (:go -> raise("crashed #{text}"))) end)
    monitor = Process.monitor(task)
    send(task, :go)
    receive(do: ({:DOWN, ^monitor, _, _, _} -> true))
  end
end

defmodule Shop.Stock do
  use GenServer
  def init(stock), do: {:ok, stock}
  def handle_cast({:put, item, n}, stock), do: {:noreply, Map.update(stock, item, n, &(&1 + n))}

  def handle_call({:take, item, n}, _from, stock) do
    left = Map.get(stock, item, 0) - n
    if left < 0, do: {:reply, {:error, :sold_out}, stock}, else: {:reply, {:ok, left}, Map.put(stock, item, left)}
  end
end

defmodule Upload do
  use GenServer
  def init(size), do: {:ok, size}
  def handle_cast(data, size), do: {:noreply, size + byte_size(data)}
  def handle_call(:size, _from, size), do: {:reply, size, size}
  def handle_call(:kill_me, {pid, _}, size), do: {:reply, Process.exit(pid, :kill), size}
end

# The twin of Counter in servers.rs.
defmodule Counter do
  use GenServer
  def init(n), do: {:ok, n}
  def handle_call({:add, k}, _from, n), do: {:reply, n + k, n + k}
  def handle_call(:crash, _from, _n), do: raise("boom")

  def handle_call(:later, from, n) do
    spawn(fn -> GenServer.reply(from, n) end)
    {:noreply, n}
  end

  def handle_cast({:add, k}, n), do: {:noreply, n + k}
  def handle_info(_message, n), do: {:noreply, n + 100}

  # Everything that a client sees of a server.
  def transcript(server) do
    monitor = Process.monitor(server)

    [
      call(server, {:add, 1}),
      GenServer.cast(server, {:add, 10}),
      send(server, :hello),
      call(server, :later),
      :sys.get_state(server, :infinity),
      status(server),
      :sys.suspend(server, :infinity),
      GenServer.cast(server, {:add, 1000}),
      status(server),
      :sys.change_code(server, Counter, 1, [], :infinity),
      :sys.resume(server, :infinity),
      :sys.get_state(server, :infinity),
      :sys.statistics(server, :get, :infinity),
      :sys.log(server, :get, :infinity),
      :sys.no_debug(server, :infinity),
      :gen.call(server, :system, :nonsense, :infinity),
      GenServer.stop(server, {:shutdown, :done}),
      receive(do: ({:DOWN, ^monitor, _, _, reason} -> reason)),
      failure(fn -> call(server, :later) end) |> elem(0),
      Process.info(self(), :messages)
    ]
  end

  def call(server, request), do: GenServer.call(server, request, :infinity)

  def failure(fun) do
    {:no_failure, fun.()}
  catch
    _kind, reason -> reason
  end

  defp status(server) do
    {:status, pid, module, [dictionary | rest]} = :sys.get_status(server, :infinity)
    {module, Enum.sort(Keyword.keys(dictionary)), String.replace(inspect(rest), inspect(pid), "PID")}
  end
end

# The groups and messages of Phoenix.PubSub 2.
defmodule Pool do
  def members(group), do: Enum.filter(:pg.get_members(Phoenix.PubSub, group), &(node(&1) != node()))
  def broadcast(group, topic, message), do: Enum.each(members(group), &forward(&1, topic, message))
  def forward(to, topic, message), do: send(to, {:forward_to_local, topic, message, Phoenix.PubSub})
  def received(group), do: group |> Process.whereis() |> Process.info(:messages) |> elem(1)

  def start(group) do
    pid = spawn(Process, :sleep, [:infinity])
    Process.register(pid, group)
    :pg.join(Phoenix.PubSub, group, pid)
  end
end

{:ok, _} = :pg.start(Phoenix.PubSub)
{:ok, _} = GenServer.start(Shop.Stock, %{}, name: Shop.Stock)
:ok = Pool.start(Shop.PubSub.Adapter)
