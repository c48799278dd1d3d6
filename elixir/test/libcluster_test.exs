defmodule Trunkline.LibclusterTest do
  use ExUnit.Case

  import ExUnit.CaptureLog

  @topologies [web: [strategy: Cluster.Strategy.LocalEpmd]]

  setup do
    on_exit(fn -> for app <- [:libcluster, :trunkline], do: Application.delete_env(app, :topologies) end)
  end

  defp log, do: capture_log(&Trunkline.Libcluster.warn_of_topologies/0)

  test "topologies under the old key are a warning until the new key has some" do
    Application.put_env(:libcluster, :topologies, [])
    assert log() == ""
    Application.put_env(:libcluster, :topologies, @topologies)
    assert log() =~ "config :libcluster, topologies:"
    Application.put_env(:trunkline, :topologies, @topologies)
    assert log() == ""
  end

  test "under either key they are a warning when the child has none" do
    Application.put_env(:trunkline, :start, :child)
    on_exit(fn -> Application.delete_env(:trunkline, :start) end)

    for app <- [:libcluster, :trunkline] do
      Application.put_env(app, :topologies, @topologies)
      assert log() =~ "config :#{app}, topologies: · "
      assert log() =~ "{Trunkline, topologies: Application.get_env(:trunkline, :topologies, [])}"
    end
  end

  test "they are no warning beside libcluster" do
    Application.put_env(:libcluster, :topologies, @topologies)
    Module.create(Cluster.Supervisor, nil, __ENV__)
    on_exit(fn -> :code.delete(Cluster.Supervisor) end)
    assert log() == ""
  end

  test "they are found in the sys.config of a release" do
    path = Path.join(System.tmp_dir!(), "trunkline-sys-#{System.pid()}")
    File.write!(path <> ".config", :io_lib.format("~p.", [[libcluster: [topologies: @topologies]]]))
    System.put_env("RELEASE_SYS_CONFIG", path)

    on_exit(fn ->
      System.delete_env("RELEASE_SYS_CONFIG")
      File.rm(path <> ".config")
    end)

    assert log() =~ "config :libcluster, topologies:"
  end
end
