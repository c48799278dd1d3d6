defmodule Trunkline.SingletonTest do
  # This node has no distribution, as in an application's `mix test`. singleton_cluster_test.exs has nodes that do.
  use ExUnit.Case

  @moduletag :capture_log

  alias Trunkline.Singleton
  alias Trunkline.Singleton.Reason

  defp agent(id, fun), do: %{id: id, start: {Agent, :start_link, [fun, [name: {:global, id}]]}}

  test "the next child finds the server, also right after a restart of the tree" do
    slow = agent(:slow, fn -> Process.sleep(20) end)
    next = agent(:next, fn -> :ok = Agent.get({:global, :slow}, & &1) end)

    for _ <- 1..20 do
      assert {:ok, tree} = Supervisor.start_link([{Singleton, slow}, next], strategy: :one_for_one)
      Supervisor.stop(tree)
      assert :global.registered_names() |> Enum.map(&:global.whereis_name/1) |> Enum.filter(&is_pid/1) == []
    end
  end

  test "a failed start fails the caller with the child's reason, and frees the name" do
    failing = agent(:db, fn -> exit(:no_database) end)
    assert {:error, {:no_database, _}} = start_supervised({Singleton, failing})

    start_supervised!({Singleton, agent(:db, fn -> :up end)})
    assert Agent.get({:global, :db}, & &1) == :up
  end

  test "a copy that the tree also starts without the wrapper is a failed start" do
    pid = start_supervised!(agent(:twice, fn -> nil end))
    Process.flag(:trap_exit, true)

    assert Supervisor.start_link([{Singleton, agent(:twice, fn -> nil end)}], strategy: :one_for_one) ==
             {:error, {:shutdown, {:failed_to_start_child, {Singleton, :twice}, {:already_started, pid}}}}
  end

  test "the reason of a failure is valid text, and the alarm's is short and has no arguments and no cookie" do
    stack = [{Repo, :connect, [[password: "hush"]], []}]
    nested = {:shutdown, {:failed_to_start_child, Repo, {:EXIT, {:function_clause, stack}}}}
    assert Reason.short(nested) == "** (FunctionClauseError) no function clause matching in Repo.connect/1"
    assert Reason.short({:refused, Node.get_cookie()}) == "{:refused, :COOKIE}"

    odd = {%RuntimeError{message: <<"©", 0xE9, "x">> <> String.duplicate("\u0301", 10_000)}, stack}
    assert Reason.whole(odd) =~ "(RuntimeError) ©?x"
    assert length(String.to_charlist(Reason.short(odd))) == 400
  end

  test "it takes a child in each form, and the tree can list it" do
    children = [
      {Singleton, Task.Supervisor},
      {Singleton, {Agent, fn -> nil end}},
      {Singleton, agent(:map, fn -> 0 end)}
    ]

    {:ok, tree} = Supervisor.start_link(children, strategy: :one_for_one)

    assert for({{Singleton, id}, pid, :worker, _} when is_pid(pid) <- Supervisor.which_children(tree), do: id) ==
             [:map, Agent, Task.Supervisor]

    Supervisor.stop(tree)
  end
end
