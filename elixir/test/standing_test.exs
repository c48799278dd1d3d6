defmodule Trunkline.StandingTest do
  use ExUnit.Case

  import ExUnit.CaptureLog
  import Trunkline.TestStanding

  alias Trunkline.{Boot, Launch, Standing}

  @moduletag :capture_log

  setup do
    on_exit(fn ->
      Standing.clear()
      Application.delete_env(:trunkline, :await)
    end)
  end

  defp stand(said) do
    Standing.put(said)
    Standing.get()
  end

  # Boots beside an agent that starts, says these standings, and hangs.
  defp start_boot(standings) do
    lines = for term <- [:started | Enum.map(standings, &{:standing, &1})], do: "echo term:#{encode(term)}\n"
    path = Path.join(System.tmp_dir!(), "trunkline-standing-#{System.pid()}")
    File.write!(path, ["#!/bin/sh\n", Enum.reverse(lines), "read stop"])
    File.chmod!(path, 0o755)
    on_exit(fn -> File.rm(path) end)
    start_supervised!({Trunkline.Agent, {path, []}})
    Application.put_env(:trunkline, :await, 1)
    Task.async(fn -> Launch.as_boot(fn -> Boot.await({path, []}) end) end)
  end

  defp encode(term), do: Base.encode64(:erlang.term_to_binary(term))

  test "a name with an unknown atom makes none, and a reading outlasts the agent until its lease ends" do
    unknown = <<131, 119, 14, "never_an_atom1">>
    said = taken(:job, true)
    assert stand(%{said | taken: [{unknown, true} | said.taken]}).taken == %{{Highlander, :job} => true}

    assert stand(new(has_round_ended: false)).taken != %{}
    assert stand(new()).taken == %{}

    Standing.put(taken(:job, true, 50))
    assert Standing.get() |> Stream.iterate(&Standing.next/1) |> Enum.find(&(&1.taken == %{}))
  end

  test "a node that has lost its last link waits for the agent's word, but not for good" do
    held = stand(new(holds_claims_when_cut: true))
    assert held.held?
    refute Standing.next(held).held?
    assert stand(new(holds_claims: true)).held?
    refute stand(new()).held?
  end

  test "a boot stays held while the agent restarts or is gone, and warns if it goes on without the members" do
    log =
      capture_log(fn ->
        booting = start_boot([new(boot: boot(:held, members: ["a@h"], cause: "no path", fix: "open it"))])
        assert Task.yield(booting, 300) == nil

        for change <- [fn -> stand(new(has_round_ended: false, boot: boot(:waits))) end, &Standing.clear/0] do
          change.()
          assert Task.yield(booting, 300) == nil
        end

        stand(new(boot: boot(:goes, cause: "the members are no longer listed", fix: "look")))
        assert Task.await(booting, 60_000) == :ok
      end)

    assert log =~ "the boot waits, because Mnesia must not start apart from its peers: no path"
    assert log =~ "[warning] trunkline: the boot goes on: the members are no longer listed"
  end

  test "silent hosts hold a new Mnesia beyond await, and no other boot" do
    silence = [cause: "no listed peer has answered", fix: "look"]
    booting = start_boot([new(has_round_ended: false, boot: boot(:doubts, silence))])
    assert Task.yield(booting, 300) == nil
    stand(new())
    assert Task.await(booting, 60_000) == :ok
    stop_supervised!(Trunkline.Agent)

    log = capture_log(fn -> Task.await(start_boot([new(has_round_ended: false, boot: boot(:waits, silence))])) end)
    assert log =~ "no listed peer has answered after 1 ms, the application starts anyway"
  end

  defp doubt(changes \\ []), do: new([has_round_ended: false, holds_claims: true, boot: boot(:waits)] ++ changes)

  test "a doubt holds a singleton's start, and the log doesn't say that the application starts" do
    log =
      capture_log(fn ->
        Task.await(start_boot([doubt()]))
        waiting = Task.async(fn -> Boot.await_doubt(:job) end)
        assert Task.yield(waiting, 300) == nil
        stand(new())
        assert Task.await(waiting, 60_000) == :ok
      end)

    assert log =~ "the boot waits up to 600000 ms for a peer"
    refute log =~ "starts anyway"
  end

  test "a doubt ends at its limit beside an agent that hangs, and holds nothing with await: 0" do
    Task.await(start_boot([doubt(doubt_limit: 200)]))
    assert Boot.await_doubt(:job) == :ok
    assert Boot.await_round(:infinity) == :ok

    stand(new())
    assert stand(doubt()).held?
    Application.put_env(:trunkline, :await, 0)
    assert Boot.await_doubt(:job) == :ok
  end

  test "a name is taken once its atom exists" do
    name = "atom_#{System.unique_integer([:positive])}"
    assert stand(%{taken(:job, true) | taken: [{<<131, 119, byte_size(name), name::binary>>, true}]}).taken == %{}
    atom = String.to_atom(name)
    assert Standing.get().taken == %{atom => true}
  end
end
