defmodule Trunkline.BinaryTest do
  use ExUnit.Case

  alias Trunkline.{Binary, TestServer}

  # No target of the release files.
  @target :test

  @protocol Trunkline.Agent.protocol()
  @binary <<255, 0>> <> "trunkline-port-protocol:#{@protocol};" <> <<255>>

  setup do
    folder = Path.join(System.tmp_dir!(), "trunkline-test-#{System.pid()}")
    File.mkdir_p!(folder)
    System.delete_env("TRUNKLINE_RELEASE")

    on_exit(fn ->
      File.rm_rf!(folder)
      File.rm(installed())
      Enum.each([:release, :sha256, :target], &Application.delete_env(:trunkline, &1))
    end)

    %{folder: folder}
  end

  defp sha256(content), do: Base.encode16(:crypto.hash(:sha256, content), case: :lower)
  defp installed, do: Path.join(Path.dirname(Mix.Project.build_path()), "trunkline-test")
  defp set(values), do: Application.put_all_env(trunkline: values)

  test "a checkout without .git names TRUNKLINE_RELEASE", %{folder: folder} do
    assert {:error, why} = Trunkline.Cargo.build(folder, @target)
    assert why =~ "TRUNKLINE_RELEASE"
  end

  test "Linux and macOS have a binary, and Windows has none" do
    assert Binary.here({:unix, :linux}, ~c"x86_64-pc-linux-gnu") == :amd64
    assert Binary.here({:unix, :linux}, ~c"aarch64-unknown-linux-musl") == :arm64
    assert Binary.here({:unix, :darwin}, ~c"aarch64-apple-darwin23.0") == :"macos-arm64"
    assert Binary.here({:unix, :darwin}, ~c"x86_64-apple-darwin23.0") == :"macos-amd64"
    assert Binary.here({:win32, :nt}, ~c"win32") == nil
  end

  test "an unknown target is refused with the known ones, unless the project's files have it", %{folder: folder} do
    set(release: folder, target: :aarch64)
    assert_raise Mix.Error, ~r/:aarch64` is unknown: use one of :amd64, :arm64, :"macos-arm64"/, &Binary.target/0
    File.write!(Path.join(folder, "trunkline-aarch64"), "")
    assert Binary.target() == :aarch64
    set(target: "arm64")
    assert Binary.target() == :arm64
  end

  test "MIX_TARGET without target: is a warning" do
    Binary.target()
    refute_received {:mix_shell, :error, _}
    Mix.target(:rpi4)
    on_exit(fn -> Mix.target(:host) end)
    assert Binary.target() == Binary.here()
    assert_received {:mix_shell, :error, [warning]}
    assert warning =~ ~r/MIX_TARGET is rpi4.*target: …/
    set(target: :arm64)
    assert Binary.target() == :arm64
    refute_received {:mix_shell, :error, _}
  end

  test "a folder has its own checksums, also with CRLF", %{folder: folder} do
    File.write!(Path.join(folder, "trunkline-test"), @binary)

    File.write!(
      Path.join(folder, "SHA256SUMS"),
      "#{sha256("")}  trunkline-amd64\n#{sha256(@binary)}  trunkline-test\r\n"
    )

    set(release: folder)
    path = Binary.install(@target)
    assert File.read!(path) == @binary
    assert Bitwise.band(File.stat!(path).mode, 0o777) == 0o755

    assert_raise Mix.Error, ~r/SHA256SUMS has no trunkline-riscv64/, fn -> Binary.install(:riscv64) end
  end

  test "a binary without a protocol or with another one is refused with its source and the fix", %{folder: folder} do
    for {content, has} <- [
          {"elixir-port", "no protocol number"},
          {"trunkline-port-protocol:#{@protocol}0;", "protocol #{@protocol}0"}
        ] do
      File.write!(Path.join(folder, "trunkline-test"), content)
      set(release: folder, sha256: [test: sha256(content)])
      error = assert_raise Mix.Error, fn -> Binary.install(@target) end
      assert error.message =~ "it has #{has}, and this package needs #{@protocol} · #{folder}/trunkline-test · replace"
    end
  end

  test "without the step, such a binary fails a build for production and no other", %{folder: folder} do
    file = "trunkline-#{Binary.here()}"
    File.write!(Path.join(folder, file), "old")
    File.write!(Path.join(folder, "SHA256SUMS"), "#{sha256("old")}  #{file}\n")

    for {env, status} <- [{"prod", 1}, {"dev", 0}] do
      variables = [{"MIX_ENV", env}, {"MIX_BUILD_PATH", Path.join(folder, "build")}, {"TRUNKLINE_RELEASE", folder}]
      assert {said, ^status} = System.cmd("mix", ["compile"], env: variables, stderr_to_stdout: true)
      assert said =~ "it has no protocol number"
      refute File.exists?(Path.join(folder, "build/lib/trunkline/priv/trunkline"))
    end
  end

  test "a download is checked against the configuration, and made again when that changes" do
    port = TestServer.start(@binary)
    set(release: "http://127.0.0.1:#{port}/v1/")
    assert_raise Mix.Error, ~r/has no checksum for http/, fn -> Binary.install(@target) end

    set(sha256: [test: sha256("another")])
    assert_raise Mix.Error, ~r/has another checksum/, fn -> Binary.install(@target) end
    refute File.exists?(installed())

    set(sha256: [test: sha256(@binary)])
    path = Binary.install(@target)
    assert File.read!(path) == @binary
    assert_received {:request, "GET /v1/trunkline-test " <> _}
    assert_received {:request, _}
    Binary.install(@target)
    refute_received {:request, _}

    File.write!(path, "an older one")
    Binary.install(@target)
    assert File.read!(path) == @binary
  end

  test "TRUNKLINE_RELEASE wins over the configuration", %{folder: folder} do
    File.write!(Path.join(folder, "trunkline-test"), @binary)
    set(release: "/nowhere", sha256: [test: sha256(@binary)])
    System.put_env("TRUNKLINE_RELEASE", folder)
    on_exit(fn -> System.delete_env("TRUNKLINE_RELEASE") end)
    assert File.read!(Binary.install(@target)) == @binary

    # As in install.sh, an empty one is none.
    System.put_env("TRUNKLINE_RELEASE", "")
    File.rm!(installed())
    assert_raise Mix.Error, ~r"cannot read /nowhere/trunkline-test", fn -> Binary.install(@target) end
  end
end
