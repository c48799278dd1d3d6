defmodule Trunkline.SlowBoot do
  @moduledoc false
  # Why the wait at the boot has run out, and what to do.

  # In milliseconds: the round trip from which a line is slow.
  @slow 50

  # A boot takes up to this many round trips to its farthest peer. A longer delay has another cause.
  @round_trips 32

  @doc "Takes the agent's answers to `:round` and `:round_trip`. Returns what has not ended, and the advice."
  @spec explain(term(), term(), non_neg_integer(), Path.t()) :: {String.t(), String.t()}
  def explain({:ok, :awaits_dial}, _round_trip, _limit, binary) do
    {"a source has failed and no peer has dialled",
     "the node joins when the source answers or a peer dials; run #{binary} status for the source's error"}
  end

  def explain(round, {:ok, %{node: node, ms: ms}}, limit, binary) when ms >= @slow do
    {what, advice} = delay(round, limit, binary)
    line = "the line to #{node} is slow, with a round trip of #{ms} ms"

    if ms * @round_trips > limit,
      do: {what, "#{line}: set await: #{longer(limit)}"},
      else: {what, "#{line}, but that alone takes less time; #{advice}"}
  end

  def explain(round, _round_trip, limit, binary), do: delay(round, limit, binary)

  defp delay({:ok, :syncing}, limit, binary) do
    {"global has not exchanged names with the peers",
     "if a member's host has just died, calls to :global may block for about a minute, or until dead_after has " <>
       "passed if the nodes have it (config :trunkline, dead_after: 10_000); #{throttled(limit)}; " <>
       "otherwise run #{binary} doctor"}
  end

  defp delay(_round, limit, binary),
    do: {"the first round of connects has not ended", "run #{binary} status for the cause; #{throttled(limit)}"}

  defp throttled(limit), do: "if this node or its peers have a CPU limit, raise it or set await: #{longer(limit)}"

  defp longer(limit), do: max(2 * limit, 10_000)
end
