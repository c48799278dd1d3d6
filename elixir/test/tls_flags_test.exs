defmodule Trunkline.TlsFlagsTest do
  use ExUnit.Case, async: true

  test "a path keeps its spaces, and neither the cookie nor a password is passed on" do
    arguments = [
      setcookie: [~c"hush"],
      ssl_dist_optfile: [~c"/my app/tls.conf"],
      ssl_dist_opt: ~w(server_password hush client_depth 2)c
    ]

    assert Trunkline.TlsFlags.text(arguments) ==
             "-ssl_dist_optfile\n/my app/tls.conf\n-ssl_dist_opt\nserver_password\nhidden\nclient_depth\n2"
  end
end
