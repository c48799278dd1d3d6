defmodule Trunkline.Singleton.Trial do
  @moduledoc false
  # Shows that a holder has the name, and that its child is only starting or failing. Such a try must not end the healthy copy of
  # a node that is kept out. crates/cluster/src/joining/singletons.rs reads it, also in other releases.
  # A pid fits into one word, so a change makes no process collect its garbage.

  @spec begin(term(), pid()) :: :ok
  def begin(name, holder), do: :persistent_term.put({:trunkline_trial, name}, holder)

  @doc "Leaves the trial of a twin's holder alone."
  @spec finish(term(), pid()) :: boolean()
  def finish(name, holder) do
    :persistent_term.get({:trunkline_trial, name}, nil) == holder and :persistent_term.erase({:trunkline_trial, name})
  end
end
