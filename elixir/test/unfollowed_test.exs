defmodule Trunkline.UnfollowedTest do
  use ExUnit.Case, async: true

  import Trunkline.Unfollowed, only: [explain: 1]

  test "only settings that the agent can't follow are named" do
    assert explain({:dist_listen, [~c"false"]}) =~ "-dist_listen false"
    assert explain({:proto_dist, [~c"uds"]}) =~ "-proto_dist uds"
    assert explain({:usevc, true}) =~ "UDP"
    assert explain({:inet_dist_connect_options, [:inet, ip: {10, 0, 0, 1}]}) =~ "option ip"
    assert explain({:inet_dist_listen_options, [backlog: 9, netns: ~c"/run/netns/a"]}) =~ "option netns"
    assert explain({:global_groups, [web: [:a@h]]}) =~ "global_groups"

    refute explain({:global_groups, []})
    refute explain({:inet_dist_listen_options, [ip: {10, 0, 0, 1}]})
    refute explain({:proto_dist, [~c"inet6_tls"]})
    refute explain({:inet_dist_connect_options, [{:raw, 6, 1, <<1>>}, sndbuf: 1]})
  end
end
