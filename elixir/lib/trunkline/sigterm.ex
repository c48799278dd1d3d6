defmodule Trunkline.Sigterm do
  @moduledoc false
  # Tells the agent of a SIGTERM at once, so that `/readyz` fails. The node and the application handle the signal as before.

  @behaviour :gen_event

  @doc "Adds the handler once. It stays: the end of a supervised one is a message to the application's handlers."
  @spec listen() :: term()
  def listen do
    unless __MODULE__ in :gen_event.which_handlers(:erl_signal_server) do
      :gen_event.add_handler(:erl_signal_server, __MODULE__, nil)
    end
  end

  @impl true
  def init(nil), do: {:ok, nil}

  @impl true
  def handle_event(:sigterm, nil) do
    # The agent's process on this node forwards the notice: crates/cluster/src/member/notice.rs. Without it the message is dropped.
    send({:trunkline_agent, node()}, {:trunkline_plan, node(), :stopping, []})
    {:ok, nil}
  end

  def handle_event(_signal, nil), do: {:ok, nil}

  @impl true
  def handle_call(_request, nil), do: {:ok, :ok, nil}

  # The server passes the exits of its links to all handlers.
  @impl true
  def handle_info(_message, nil), do: {:ok, nil}
end
