defmodule Trunkline.SlowBoot do
  @moduledoc false
  # Why the wait at the boot has run out, and what to do.

  # In milliseconds: the round trip from which a line is slow.
  @slow 50

  # A boot takes up to this many round trips to its farthest peer. A longer delay has another cause.
  @round_trips 32

  @doc "Takes the agent's answer to `:round`, and the standing. Returns what has not ended, and the advice."
  @spec explain(term(), map(), non_neg_integer(), Path.t()) :: {String.t(), String.t()}
  def explain(_round, %{boot: %{cause: cause, fix: fix, step: step}}, _limit, binary)
      when is_binary(cause) and step != :goes,
      do: {cause, "#{fix}; run #{binary} status for the details"}

  def explain(round, %{round_trip: %{node: node, ms: ms}}, limit, binary) when ms >= @slow do
    {what, advice} = delay(round, limit, binary)
    line = "the line to #{node} is slow, with a round trip of #{ms} ms"

    if ms * @round_trips > limit,
      do: {what, "#{line}: set await: #{longer(limit)}"},
      else: {what, "#{line}, but that alone takes less time; #{advice}"}
  end

  def explain(round, _standing, limit, binary), do: delay(round, limit, binary)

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
