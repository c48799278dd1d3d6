defmodule Trunkline.ReleaseTest do
  use ExUnit.Case

  @path ~S'export PATH="$RELEASE_ROOT/bin:$PATH"' <> "\nexport RELEASE_COOKIE # for trunkline env\n"
  @config ~S'export TRUNKLINE_CONFIG="${TRUNKLINE_CONFIG:-$RELEASE_ROOT/trunkline.toml}"' <> "\n"
  @binary "trunkline-port-protocol:#{Trunkline.Agent.protocol()};"
  @name ~S'eval "$(trunkline env --with-cookie)"' <> "\n"

  setup do
    root = Path.join(System.tmp_dir!(), "trunkline-release-#{System.pid()}")
    release = struct!(Mix.Release, path: root, version_path: Path.join(root, "releases/1.0.0"))
    for folder <- [Path.join(root, "bin"), release.version_path], do: File.mkdir_p!(folder)
    File.write!(Path.join(root, "trunkline-test"), @binary)
    sum = Base.encode16(:crypto.hash(:sha256, @binary), case: :lower)
    Application.put_all_env(trunkline: [release: root, target: :test, sha256: [test: sum]])

    on_exit(fn ->
      File.rm_rf!(root)
      File.rm(Path.join(Path.dirname(Mix.Project.build_path()), "trunkline-test"))
      Enum.each([:release, :target, :sha256], &Application.delete_env(:trunkline, &1))
    end)

    %{release: release}
  end

  # The script after the step, which changes nothing when it runs again.
  defp env_sh(release, before) do
    path = Path.join(release.version_path, "env.sh")
    File.write!(path, before)
    assert Trunkline.release(release) == release
    once = File.read!(path)
    Trunkline.release(release)
    assert File.read!(path) == once
    once
  end

  test "the release gets the binary of the configured target", %{release: release} do
    env_sh(release, "")
    binary = Path.join(release.path, "bin/trunkline")
    assert File.read!(binary) == @binary
    assert Bitwise.band(File.stat!(binary).mode, 0o111) == 0o111
  end

  test "a binary of another protocol is refused", %{release: release} do
    File.write!(Path.join(release.path, "trunkline-test"), "")
    Application.put_env(:trunkline, :sha256, test: Base.encode16(:crypto.hash(:sha256, ""), case: :lower))
    assert_raise Mix.Error, ~r/the binary is of another version/, fn -> env_sh(release, "") end
    refute File.exists?(Path.join(release.path, "bin/trunkline"))
  end

  test "the binary is in the release once, and only a release that may have topologies is asked", %{release: release} do
    release = %{release | name: :app, applications: %{trunkline: [vsn: ~c"1"], trunkline_linux_arm64: [vsn: ~c"1"]}}
    copy = Path.join(release.path, "lib/trunkline_linux_arm64-1/priv/trunkline")
    File.mkdir_p!(Path.dirname(copy))
    File.write!(copy, "")
    runtime = Path.join(release.version_path, "runtime.exs")
    File.write!(runtime, "config :libcluster, topologies: []\n")
    assert env_sh(release, @name) == @path <> @name
    refute File.exists?(copy)

    for text <- ["config :trunkline,\n  # See config docs.\n  topologies: []\n", "config :trunkline, options\n"] do
      File.write!(runtime, text)
      assert env_sh(release, @name) == @path <> ~s'export TRUNKLINE_ASK_RELEASE="$RELEASE_ROOT/bin/app"\n' <> @name
    end
  end

  test "the step replaces a binary that is running", %{release: release} do
    binary = Path.join(release.path, "bin/trunkline")
    File.cp!(System.find_executable("sh"), binary)
    port = Port.open({:spawn_executable, binary}, [:binary, arg0: "sh", args: ["-c", "echo up; read line"]])
    assert_receive {^port, {:data, "up\n"}}, 60_000
    env_sh(release, "")
    assert File.read!(binary) == @binary
  end

  test "env.sh names the node after the project's own lines", %{release: release} do
    own = "#!/bin/sh\n# eval \"$(trunkline env)\"\nexport RELEASE_DISTRIBUTION=name\n"
    assert env_sh(release, own) == @path <> own <> "\n" <> @name
  end

  test "a project's own call of trunkline env stays the only one, and gives the cookie", %{release: release} do
    own = ~s'eval "$(trunkline env --dist-port 9100)"\n'
    assert env_sh(release, own) == @path <> ~s'eval "$(trunkline env --with-cookie --dist-port 9100)"\n'
  end

  test "a script that sets the cookie keeps its call of trunkline env", %{release: release} do
    own = ~s'eval "$(trunkline env)"\nexport RELEASE_COOKIE="${RELEASE_COOKIE:-$(cat /run/cookie)}"\n'
    assert env_sh(release, own) == @path <> own
  end

  test "trunkline env sees a cookie that the script assigns without export, and no empty one", %{release: release} do
    for {own, seen} <- [{"RELEASE_COOKIE=own\n", "own"}, {"", "unset"}] do
      trunkline = ~S[trunkline() { sh -c 'echo "printf ${RELEASE_COOKIE-unset}"'; }]
      script = trunkline <> "\n" <> env_sh(release, own)
      assert System.cmd("sh", ["-c", script], env: [{"RELEASE_COOKIE", nil}]) == {seen, 0}
    end
  end

  test "trunkline.toml of the release is the configuration", %{release: release} do
    File.write!(Path.join(release.path, "trunkline.toml"), "")
    assert env_sh(release, @name) == @path <> @config <> @name
  end
end
