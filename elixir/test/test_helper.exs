defmodule Trunkline.TestServer do
  @moduledoc "An HTTP server on loopback. The test that starts it gets each request as a message."

  @doc "Answers every request with `body`; gives the port. With `tls` options it is an HTTPS server."
  def start(body, tls \\ nil) do
    if tls, do: {:ok, _} = Application.ensure_all_started(:ssl)
    {transport, options} = if tls, do: {:ssl, tls}, else: {:gen_tcp, []}
    {:ok, listener} = transport.listen(0, [:binary, active: false, ip: {127, 0, 0, 1}] ++ options)
    test = self()
    spawn_link(fn -> serve(transport, listener, body, test) end)
    {:ok, {_, port}} = if tls, do: :ssl.sockname(listener), else: :inet.sockname(listener)
    port
  end

  defp serve(transport, listener, body, test) do
    # A client that refuses the certificate ends the handshake.
    with {:ok, socket} <- accept(transport, listener) do
      {:ok, request} = transport.recv(socket, 0)
      send(test, {:request, request})

      transport.send(
        socket,
        "HTTP/1.1 200 OK\r\ncontent-length: #{byte_size(body)}\r\nconnection: close\r\n\r\n#{body}"
      )

      transport.close(socket)
    end

    serve(transport, listener, body, test)
  end

  defp accept(:gen_tcp, listener), do: :gen_tcp.accept(listener)

  defp accept(:ssl, listener) do
    {:ok, socket} = :ssl.transport_accept(listener)
    :ssl.handshake(socket)
  end
end

defmodule Trunkline.TestStanding do
  @moduledoc "The agent's message about the standing."

  @doc "That of a node that has joined, with these changes."
  def new(changes \\ []) do
    joined = %{has_round_ended: true, boot: boot(:goes), holds_claims: false, holds_claims_when_cut: false}

    Enum.into(
      changes,
      Map.merge(joined, %{doubt_limit: 600_000, has_left: false, taken: [], lease: nil, round_trip: nil})
    )
  end

  def boot(step, changes \\ []), do: Enum.into(changes, %{step: step, cause: nil, fix: nil, members: []})

  @doc "A better mesh has the singleton `id`."
  def taken(id, runs?, lasts \\ 600_000),
    do: new(taken: [{:erlang.term_to_binary({Highlander, id}), runs?}], lease: {0, lasts})
end

Mix.shell(Mix.Shell.Process)
ExUnit.start()

# The tests expect the lines of a node with a locale.
:persistent_term.erase(Trunkline.Log)
