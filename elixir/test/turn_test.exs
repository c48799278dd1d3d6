defmodule Trunkline.TurnTest do
  # The turn is a registered name.
  use ExUnit.Case

  alias Trunkline.Singleton.Turn

  test "a turn is followed by a longer rest, also when its process is killed" do
    test = self()

    first =
      spawn(fn ->
        Turn.take(fn ->
          send(test, :first)
          Process.sleep(:infinity)
        end)
      end)

    assert_receive :first, 10_000
    second = Task.async(fn -> Turn.take(&now/0) end)
    assert Task.yield(second, 50) == nil

    killed_at = now()
    Process.exit(first, :kill)
    assert Task.await(second, 60_000) - killed_at >= 150
  end

  defp now, do: System.monotonic_time(:millisecond)
end
