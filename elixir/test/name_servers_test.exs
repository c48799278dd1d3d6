defmodule Trunkline.NameServersTest do
  use ExUnit.Case

  alias Trunkline.NameServers

  test "servers are passed on only where they differ from the system's" do
    file = to_charlist(Path.join(System.tmp_dir!(), "resolv-#{System.pid()}.conf"))
    before = :inet_db.res_option(:resolv_conf)

    on_exit(fn ->
      File.rm(file)
      :inet_db.res_option(:alt_nameservers, [])
      :inet_db.res_option(:resolv_conf, before)
    end)

    assert NameServers.text() == nil

    File.write!(file, "nameserver 127.0.0.1\nsearch a.test b.test\n")
    :inet_db.res_option(:resolv_conf, file)
    assert NameServers.text(file) == nil
    assert NameServers.text() == "127.0.0.1:53;a.test b.test\n;"

    :inet_db.res_option(:nameservers, [{{127, 0, 0, 1}, 8600}])
    assert NameServers.text(file) == "127.0.0.1:8600;a.test b.test\n;"
    :inet_db.res_option(:alt_nameservers, [{{0, 0, 0, 0, 0, 0, 0, 1}, 54}])
    assert NameServers.text(file) =~ "\n[::1]:54;"
  end
end
