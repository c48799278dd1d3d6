defmodule Trunkline.SlowBootTest do
  use ExUnit.Case, async: true

  defp advice(round_trip, limit) do
    {_what, advice} =
      Trunkline.SlowBoot.explain({:ok, :syncing}, %{boot: nil, round_trip: round_trip}, limit, "trunkline")

    advice
  end

  test "a line that explains the delay is named in place of a dead host" do
    assert advice(%{node: "b@h", ms: 180}, 5_000) ==
             "the line to b@h is slow, with a round trip of 180 ms: set await: 10000"
  end

  test "a line that doesn't explain it is named beside a dead host" do
    assert advice(%{node: "b@h", ms: 251}, 10_000) =~ ~r/round trip of 251 ms.*has just died/
  end

  test "a CPU limit is named, with a longer wait" do
    for round <- [:connecting, :syncing] do
      {_what, advice} = Trunkline.SlowBoot.explain({:ok, round}, %{boot: nil, round_trip: nil}, 8_000, "trunkline")
      assert advice =~ "have a CPU limit, raise it or set await: 16000"
    end
  end

  test "a cause that the agent knows is named in place of a CPU limit and a longer wait" do
    standing = %{boot: %{step: :waits, cause: "a source has failed", fix: "fix it"}, round_trip: nil}
    {what, advice} = Trunkline.SlowBoot.explain({:ok, :connecting}, standing, 5_000, "trunkline")
    assert what == "a source has failed"
    refute advice =~ ~r/CPU|await/
  end

  test "a fast or unknown line is not named" do
    for round_trip <- [nil, %{node: "b@h", ms: 2}], do: assert(advice(round_trip, 10) =~ ~r/^if a member's host/)
  end
end
