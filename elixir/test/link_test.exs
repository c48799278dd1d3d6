defmodule Trunkline.LinkTest do
  use ExUnit.Case

  alias Trunkline.Link

  setup do
    {:ok, _} = :net_kernel.start(:"link_test@127.0.0.1", %{name_domain: :longnames, dist_listen: false})
    on_exit(&Node.stop/0)

    {listener, text} = Link.open()
    port = Port.open({:spawn, "cat"}, [])
    Link.serve(listener, port)
    [number, secret] = String.split(text, ":")
    %{listener: listener, port: port, number: String.to_integer(number), secret: secret}
  end

  defp connect(number), do: :gen_tcp.connect({127, 0, 0, 1}, number, [:binary, packet: 2, active: false])

  defp handshake(number, secret) do
    {:ok, socket} = connect(number)
    :gen_tcp.send(socket, <<?N, 0::64, 1::32, 3::16, "a@h">>)
    assert {:ok, "sok"} = :gen_tcp.recv(socket, 0, 60_000)
    assert {:ok, <<?N, _::64, challenge::32, _::binary>>} = :gen_tcp.recv(socket, 0, 60_000)
    :gen_tcp.send(socket, [<<?r, 7::32>>, :erlang.md5("#{secret}#{challenge}")])
    :gen_tcp.recv(socket, 0, 60_000)
  end

  test "only the secret opens the link, and a silent client doesn't block it", %{number: number, secret: secret} do
    {:ok, _silent} = connect(number)
    assert handshake(number, Node.get_cookie()) == {:error, :closed}
    assert Process.whereis(:trunkline_link) == nil

    assert handshake(number, secret) == {:ok, "a" <> :erlang.md5("#{secret}7")}
    assert is_pid(Process.whereis(:trunkline_link))
    assert Node.list(:connected) == []
  end

  test "the listener shows no secret, and ends with the agent's port", %{listener: listener, port: port} = link do
    refute inspect(:sys.get_status(listener), limit: :infinity) =~ link.secret
    Port.close(port)
    assert_receive {{:listener, ^port}, _, _, _, :normal}, 60_000
  end
end
