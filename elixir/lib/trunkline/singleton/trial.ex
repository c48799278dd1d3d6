defmodule Trunkline.Singleton.Trial do
  @moduledoc false
  # Shows that a holder has the name, and that its child is only starting or failing. Such a try must not end the healthy copy of
  # a node that is kept out. crates/cluster/src/joining/singletons.rs reads it, also in other releases.
  # A pid fits into one word, so a change makes no process collect its garbage.

  # In milliseconds, between two questions to an owner.
  @poll_interval 10

  @spec begin(term(), pid()) :: :ok
  def begin(name, holder), do: :persistent_term.put({:trunkline_trial, name}, holder)

  @doc "Leaves the trial of a twin's holder alone."
  @spec finish(term(), pid()) :: boolean()
  def finish(name, holder) do
    :persistent_term.get({:trunkline_trial, name}, nil) == holder and :persistent_term.erase({:trunkline_trial, name})
  end

  @doc """
  Waits until the trial of `owner` has ended, or until the monotonic time `until`. A question costs a round trip for each
  singleton, so a node that has booted is asked only for the first one.
  """
  @spec await(term(), pid(), integer()) :: :ok
  def await(name, owner, until) do
    booted = {:trunkline_booted, node(owner)}

    unless :persistent_term.get(booted, false) do
      [status, holder] = ask(owner, [{:init, :get_status, []}, question(name)], until)
      if match?({:started, _}, status), do: :persistent_term.put(booted, true)
      if holder == owner, do: poll(name, owner, until)
    end

    :ok
  end

  defp poll(name, owner, until) do
    Process.sleep(@poll_interval)
    if now() < until and ask(owner, [question(name)], until) == [owner], do: poll(name, owner, until)
  end

  defp question(name), do: {:persistent_term, :get, [{:trunkline_trial, name}, nil]}

  # A request would dial a node that has no link. A Rust node lacks these functions.
  defp ask(owner, calls, until) do
    linked? = node(owner) in Node.list([:this, :connected])

    requests =
      for {module, function, args} <- calls, do: linked? and :erpc.send_request(node(owner), module, function, args)

    Enum.map(requests, &(&1 && answer(&1, until)))
  end

  defp answer(request, until) do
    :erpc.receive_response(request, max(until - now(), 0))
  catch
    _, _ -> nil
  end

  defp now, do: System.monotonic_time(:millisecond)
end
