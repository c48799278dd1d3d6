defmodule Trunkline.DeadAfter do
  @moduledoc false
  # `config :trunkline, dead_after:` on its way to the command, which checks it.
  # crates/agent/src/configuration/dead_after.rs is the other end.

  @doc "The value for `TRUNKLINE_DEAD_AFTER`, or `nil` when it is off."
  @spec text() :: String.t() | nil
  def text do
    value = Application.get_env(:trunkline, :dead_after)

    cond do
      value in [nil, false, ""] -> nil
      is_binary(value) and String.printable?(value) -> value
      true -> inspect(value)
    end
  end
end
