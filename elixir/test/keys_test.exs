defmodule Trunkline.KeysTest do
  use ExUnit.Case

  import ExUnit.CaptureLog

  defp log(keys) do
    Application.put_all_env(trunkline: keys)
    on_exit(fn -> for {key, _} <- keys, do: Application.delete_env(:trunkline, key) end)
    capture_log(&Trunkline.Keys.warn_of_unknown/0)
  end

  test "unknown keys are one warning with the nearest keys, and without their values" do
    assert [_, warning] = String.split(log(topology: "hush", deadafter: 1), "trunkline: ")
    assert warning =~ "to deadafter is dead_after; the nearest key to topology is topologies"
    refute warning =~ "hush"
  end

  test "the keys of the package, of libcluster and of agents are none" do
    assert log(await: 1, debug: true, show_debug: false, found: [], link_times: []) == ""
  end
end
