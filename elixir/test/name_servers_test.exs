defmodule Trunkline.NameServersTest do
  use ExUnit.Case

  alias Trunkline.NameServers

  setup do
    file = to_charlist(Path.join(System.tmp_dir!(), "resolv-#{System.pid()}.conf"))
    before = for option <- [:domain, :resolv_conf], do: {option, :inet_db.res_option(option)}

    on_exit(fn ->
      File.rm(file)
      :inet_db.res_option(:alt_nameservers, [])
      for {option, value} <- before, do: :inet_db.res_option(option, value)
    end)

    :inet_db.res_option(:domain, [])
    %{conf: file}
  end

  test "the node's domain is passed on where OTP has no search list", %{conf: file} do
    :inet_db.res_option(:domain, ~c"shop.test")
    File.write!(file, "nameserver 127.0.0.1\n")
    :inet_db.res_option(:resolv_conf, file)
    assert NameServers.text(file) == ";shop.test"

    File.write!(file, "nameserver 127.0.0.1\ndomain old.test\nsearch a.test b.test\n")
    :inet_db.res_option(:resolv_conf, [])
    :inet_db.res_option(:resolv_conf, file)
    assert NameServers.text(file) == nil

    for {search, used} <- [{[], "shop.test"}, {[~c"old.test"], "old.test"}, {[~c"b.test", ~c"a.test"], "b.test a.test"}] do
      :inet_db.res_option(:search, search)
      assert NameServers.text(file) == "127.0.0.1:53;#{used}\n;"
    end
  end

  test "servers are passed on only where they differ from the system's", %{conf: file} do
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
