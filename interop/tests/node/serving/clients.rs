//! Calls from C and Java. Each client runs before and after the node exports anything.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use trunkline_interop::otp::compile_with_libei;
use trunkline_interop::process::{installed, run};
use trunkline_interop::wait;

use crate::serving::{COOKIE, NAME, Server};

const HERE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/node/serving");
const JAR: &str = "/usr/share/java/OtpErlang.jar";

/// The client prints the result of `calc:sum(1000, 2)`, and then `rest`.
fn check(client: &mut Command, rest: &str) -> Result<()> {
    let server = Server::start()?;
    client.env("ERL_EPMD_PORT", server.epmd.port.to_string());
    let mut output = || run(client).map(|text| text.trim().replace(' ', ""));
    let undef = "{badrpc,{'EXIT',{undef,[{calc,sum,2,[]}]}}}";
    assert_eq!(output()?, format!("{undef}{rest}"));

    // The second client has the first one's name, even with `erl_call -r`, which takes it from the
    // clock. libei gives up when a node answers that this name is still connected.
    wait::until("the first client is gone", Duration::from_secs(60), || {
        wait::seen(server.node.connected()).is_empty().then_some(())
    });
    server.export();
    assert_eq!(output()?, format!("1002{rest}"));
    Ok(())
}

#[test]
fn erl_call_calls_a_function() -> Result<()> {
    installed("erl_call", "erlang-base")?;
    for naming in ["-r", "-R"] {
        let mut client = Command::new("erl_call");
        client.args([
            naming,
            "-name",
            NAME,
            "-c",
            COOKIE,
            "-timeout",
            "60",
            "-fetch_stdout",
        ]);
        check(client.args(["-a", "calc sum [1000, 2]"]), "")?;
    }
    Ok(())
}

#[test]
fn libei_calls_a_function_and_a_server() -> Result<()> {
    ensure!(
        Path::new("/usr/include/ei.h").exists(),
        "apt-get install erlang-dev"
    );
    let folder = tempfile::tempdir()?;
    let program = folder.path().join("client");
    compile_with_libei("tests/node/serving/client.c", &program)?;
    check(Command::new(program).args([NAME, COOKIE]), "\n{tag,42}")
}

#[test]
fn jinterface_calls_a_function_and_a_server() -> Result<()> {
    installed("javac", "default-jdk-headless")?;
    ensure!(Path::new(JAR).exists(), "apt-get install erlang-jinterface");
    check(
        Command::new("java")
            .current_dir(HERE)
            .args(["-cp", JAR, "Client.java", NAME, COOKIE]),
        "\n{tag,42}",
    )
}
