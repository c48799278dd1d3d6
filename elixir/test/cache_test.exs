defmodule Trunkline.CacheTest do
  # For Linux, where XDG_CACHE_HOME moves the cache.
  use ExUnit.Case

  alias Trunkline.Cache

  setup do
    home = Path.join(System.tmp_dir!(), "trunkline-cache-#{System.pid()}")
    in_build = Path.join(Path.dirname(Mix.Project.build_path()), "trunkline-cache")
    File.mkdir_p!(home)
    System.put_env("XDG_CACHE_HOME", Path.join(home, ".cache"))

    on_exit(fn ->
      System.delete_env("XDG_CACHE_HOME")
      Enum.each([home, in_build], &File.rm_rf!/1)
    end)

    %{home: home, in_build: in_build, entry: Path.join(home, ".cache/trunkline/key")}
  end

  defp build(folder) do
    File.mkdir_p!(folder)
    tap(Path.join(folder, "built"), &File.write!(&1, "binary"))
  end

  test "a second build waits for the first, and takes its binary", %{entry: entry} do
    binary =
      Cache.put_new("key", fn folder ->
        second = Task.async(fn -> Cache.put_new("key", fn _ -> flunk("built twice") end) end)
        assert Task.yield(second, 500) == nil
        send(self(), {:second, second})
        build(folder)
      end)

    assert_received {:second, second}
    assert Task.await(second, 60_000) == binary
    assert File.ls!(entry) == ["trunkline"]
  end

  test "neither a failed nor a killed build blocks the next", %{entry: entry} do
    assert_raise RuntimeError, fn -> Cache.put_new("key", fn _ -> raise "failed" end) end
    assert Cache.get("key") == nil

    File.mkdir!(Path.join(entry, "lock"))
    File.touch!(Path.join(entry, "lock"), System.os_time(:second) - 60)
    assert Cache.put_new("key", &build/1) == Cache.get("key")
  end

  test "a home that everyone can write to is not used", %{home: home, in_build: in_build} do
    Cache.put_new("key", &build/1)
    File.chmod!(home, 0o777)
    assert Cache.get("key") == nil
    assert Cache.put_new("key", &build/1) == Path.join(in_build, "key/trunkline")
  end
end
