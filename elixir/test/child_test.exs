defmodule Trunkline.ChildTest do
  # This node has no distribution. interop/tests/packaging/release_child.rs has nodes that do.
  use ExUnit.Case

  import ExUnit.CaptureLog

  @moduletag :capture_log

  alias Trunkline.Topologies

  @web [web: [strategy: :digitalocean, config: [token: "hush"]]]

  setup do
    Process.flag(:trap_exit, true)
    Application.put_env(:trunkline, :start, :child)

    on_exit(fn ->
      Application.delete_env(:trunkline, :start)
      System.delete_env("RELEASE_DISTRIBUTION")
      Topologies.put_children(%{})
    end)
  end

  defp start(children) do
    case Supervisor.start_link(for(options <- children, do: {Trunkline, options}), strategy: :one_for_one) do
      {:ok, supervisor} -> Supervisor.stop(supervisor)
      {:error, {:shutdown, {:failed_to_start_child, _id, reason}}} -> reason
    end
  end

  test "without the line in the configuration the child fails and names it" do
    Application.delete_env(:trunkline, :start)
    assert start([[query: :ignore]]) =~ "config :trunkline, start: :child"
  end

  test "options of another shape fail with the right shapes" do
    for options <- [[], "web", [@web, [name: Web]], @web, [topologies: nil], [query: :ignore, topologies: @web]] do
      assert start([options]) =~ "{Trunkline, query: NAME} or {Trunkline, topologies: KEYWORD_LIST}"
    end
  end

  test "dead_after beside the topologies names its place, and an idle child boots with it" do
    assert start([[topologies: @web, dead_after: 10_000]]) =~ "move it to config :trunkline"
    assert start([[query: :ignore, dead_after: 10_000]]) == :ok
  end

  test "without distribution children start no agent, and only a release that has a query warns" do
    children = [[query: "web.test", interval: 100], [topologies: @web, name: A], [topologies: Map.new(@web), name: B]]
    assert with_log(fn -> start(children) end) == {:ok, ""}
    assert Trunkline.status() == {:error, :no_agent}

    System.put_env("RELEASE_DISTRIBUTION", "none")
    assert capture_log(fn -> start(children) end) =~ "this node has no distribution"

    for off <- [query: :ignore, query: nil, query: "", query: [], topologies: []] do
      assert with_log(fn -> start([[off]]) end) == {:ok, ""}
    end
  end

  test "a tree that had both libraries boots with the children of the guides, and keeps libcluster's id" do
    children = [{Trunkline, query: :ignore}, {Trunkline, topologies: @web, name: Cluster.Supervisor}]
    assert {:ok, tree} = Supervisor.start_link(children, strategy: :one_for_one)
    assert Supervisor.terminate_child(tree, Cluster.Supervisor) == :ok
  end

  defmodule App do
    use Application

    def start(_type, _args) do
      worker = %{id: :worker, start: {Agent, :start_link, [fn -> nil end, [name: :worker]]}}
      {:ok, tree} = Supervisor.start_link([worker, {Trunkline, query: :ignore}], strategy: :rest_for_one)
      {:ok, tree, tree}
    end

    # The application controller already waits for the stop.
    def prep_stop(tree) do
      Agent.stop(:worker)
      Supervisor.which_children(tree)
    end
  end

  test "an application stops while its supervisor restarts the child" do
    :ok = :application.load({:application, :with_child, mod: {App, []}})
    :ok = Application.start(:with_child)
    assert Application.stop(:with_child) == :ok
  end

  test "the specification that a supervisor logs shows no token" do
    refute inspect(Trunkline.child_spec(topologies: @web)) =~ "hush"
  end

  test "a second child with the same topologies changes nothing" do
    assert Topologies.put_children(%{a: @web}) == :changed
    assert Topologies.put_children(%{a: @web, b: @web}) == :same
  end

  test "messages name the child once it has given the topologies" do
    Topologies.put_children(%{a: @web})
    assert capture_log(fn -> Trunkline.Launch.leave_to("another agent") end) =~ "· the child {Trunkline, ...} ·"
  end
end
