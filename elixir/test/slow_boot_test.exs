defmodule Trunkline.SlowBootTest do
  use ExUnit.Case, async: true

  defp advice(round_trip, limit) do
    {_what, advice} = Trunkline.SlowBoot.explain({:ok, :syncing}, {:ok, round_trip}, limit, "trunkline")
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
      {_what, advice} = Trunkline.SlowBoot.explain({:ok, round}, {:ok, nil}, 8_000, "trunkline")
      assert advice =~ "have a CPU limit, raise it or set await: 16000"
    end
  end

  test "a failed source is named in place of a CPU limit and a longer wait" do
    {what, advice} = Trunkline.SlowBoot.explain({:ok, :awaits_dial}, {:ok, nil}, 5_000, "trunkline")
    assert what == "a source has failed and no peer has dialled"
    refute advice =~ ~r/CPU|await/
  end

  test "a fast or unknown line is not named" do
    for round_trip <- [nil, %{node: "b@h", ms: 2}], do: assert(advice(round_trip, 10) =~ ~r/^if a member's host/)
  end
end
