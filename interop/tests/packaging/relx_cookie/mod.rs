//! Which cookie the node of a real relx release gets under `exec`, for each start script in each
//! kind of home. A start script that has caused a fault becomes a row of [`TABLE`].
//!
//! Each cell boots a BEAM. So only one or two cells of each row run by default, among them those that
//! have had a fault. With `ALL_CASES`, which the long tier sets, all cells run.

mod site;

use std::fs;
use std::os::unix::fs::{MetadataExt as _, chown};

use anyhow::Result;
use trunkline_interop::netns::Lab;
use trunkline_interop::process::run;
use trunkline_interop::workspace;

use self::Home::{Empty, OfExec, OfOtp, ReadOnly, Shared};
use self::Outcome::{Attached, Detached, Ends, Refused};
use self::site::Site;

/// The cookie in `RELEASE_COOKIE`.
const GIVEN: &str = "given-QWERTZUIOPASDF";

/// The cookie in the home [`OfExec`].
const EARLIER: &str = "earlier-QWERTZUIOPASDF";

/// The cookie in the home [`OfOtp`].
const INVENTED: &str = "MADEBYERLATANEARLIER";

/// The cookie in the home [`Shared`].
const FOREIGN: &str = "foreign-QWERTZUIOPASDF";

/// The columns.
const HOMES: [Home; 5] = [Empty, ReadOnly, OfExec, OfOtp, Shared];

const JOINS: Outcome = Attached(GIVEN);
const NO_FILE: Outcome = Ends("Failed to create cookie file");
const NO_LINK: Outcome = Ends("ln: ");
const IN_USE: Outcome = Refused("a running application has another cookie than RELEASE_COOKIE");
const OTHER_FILE: Outcome = Refused(
    "the release reads this file, which has another cookie than RELEASE_COOKIE · HOME/.erlang.cookie · \
     delete that file; if its cookie is the right one, put that into RELEASE_COOKIE",
);

/// CMD lies in the release's `bin/`, and nothing mentions a cookie.
const READS_FILE: Cells = [JOINS, NO_FILE, JOINS, OTHER_FILE, IN_USE];

/// A wrapper may replace the file in a way that its text doesn't show, so OTP's file stops no start.
const WRAPS: Cells = [JOINS, NO_FILE, JOINS, Attached(INVENTED), IN_USE];

/// The script mentions a cookie and passes none. `exec` can't tell it from one that [`PASSES`], so it
/// leaves the file of another program alone, and its agent takes `RELEASE_COOKIE`.
const MENTIONS: Cells = [JOINS, NO_FILE, JOINS, Detached(INVENTED), Detached(FOREIGN)];

/// The node gets `-setcookie`, and never reads the file.
const PASSES: Cells = [JOINS; 5];

/// The script replaces any file.
const WRITES: Cells = [JOINS, Ends("Read-only file system"), JOINS, JOINS, JOINS];

/// The script fails at any file that exists, so `exec` must create none.
const LINKS: Cells = [JOINS, NO_LINK, NO_LINK, NO_LINK, NO_LINK];

const RELEASE: &str = "app/bin/my_app foreground";
const ENTRY: &str = "./entry";
const LINK: &str = "set -e; ln -s \"$PWD/secret\" ~/.erlang.cookie; START";

/// In a file's text, `START` starts the release, `GUIDE` is the guide's `start.sh`, and `GIVEN` is that
/// cookie. The file `secret` has it too. `named.args` has only the node's name, and `cookie.args` only
/// `-setcookie`.
#[rustfmt::skip]
const TABLE: &[Row] = &[
    row(RELEASE, &[], READS_FILE, &[OfOtp]),
    row("app/bin/start foreground", &[("app/bin/start", "GUIDE")], READS_FILE, &[OfOtp]),

    row("env A=1&2 app/bin/my_app foreground", &[], WRAPS, &[Empty]),
    row(ENTRY, &[(ENTRY, "START")], WRAPS, &[OfOtp]),
    row("./entry app/bin/my_app foreground", &[(ENTRY, "exec \"$@\"")], WRAPS, &[OfExec]),
    row(ENTRY, &[(ENTRY, ": ${RELEASE_COOKIE:?set the cookie}; START")], WRAPS, &[Empty]),
    row(ENTRY, &[(ENTRY, "# no -setcookie, because ps would show it\nSTART")], WRAPS, &[Shared]),

    // The script from `{extended_start_script, false}`.
    row("short/bin/short -noinput", &[], MENTIONS, &[Empty]),
    row(ENTRY, &[(ENTRY, "START # no -setcookie, because ps would show it")], MENTIONS, &[Empty]),
    row(ENTRY, &[(ENTRY, "chmod 600 ~/.erlang.cookie; START")], MENTIONS, &[Empty, OfExec]),
    row(ENTRY, &[(ENTRY, "export VMARGS_PATH=\"$PWD/named.args\"; START")], MENTIONS, &[Empty]),
    row(ENTRY, &[(ENTRY, "case $1 in\n\
        shell) exec erl -setcookie \"$RELEASE_COOKIE\" -remsh \"$RELEASE_NODE\" ;;\n\
        *) START ;;\n\
        esac")], MENTIONS, &[Empty]),
    row(ENTRY, &[(ENTRY, "[ -z \"$OWN\" ] || export ERL_FLAGS=\"-setcookie $OWN\"; START")], MENTIONS, &[Empty]),

    row(ENTRY, &[(ENTRY, "export ERL_FLAGS=\"-setcookie $RELEASE_COOKIE\"; START")], PASSES, &[OfOtp, Shared]),
    row(ENTRY, &[(ENTRY, "cat cookie.args >> named.args; export VMARGS_PATH=\"$PWD/named.args\"; START")], PASSES, &[ReadOnly]),
    row(RELEASE, &[("app/vm.args", "-name my_app@127.0.0.1\n-setcookie GIVEN")], PASSES, &[OfOtp]),
    row(RELEASE, &[("app/releases/1/vm.args.src", "-name ${RELEASE_NODE}\n-setcookie ${RELEASE_COOKIE}")], PASSES, &[Shared]),
    row(RELEASE, &[("app/releases/1/vm.args.src", "-name ${RELEASE_NODE}\n-args_file ../cookie.args")], PASSES, &[OfOtp]),

    row(ENTRY, &[(ENTRY, "set -e; umask 077; echo \"$RELEASE_COOKIE\" > ~/.erlang.cookie; START")], WRITES, &[OfOtp]),
    row("app/bin/start foreground", &[("app/bin/start", "ln -sf \"$PWD/secret\" ~/.erlang.cookie || exit\nGUIDE")], WRITES, &[OfOtp]),

    row("app/bin/start", &[("app/bin/start", LINK)], LINKS, &[Empty]),
    row(ENTRY, &[(ENTRY, "cd app; root=$PWD; cd ..\nexec $root/bin/start"), ("app/bin/start", LINK)], LINKS, &[Empty]),
];

#[test]
fn node_of_relx_gets_the_expected_cookie_with_each_start_script_in_each_home() -> Result<()> {
    let runs_all = std::env::var_os("ALL_CASES").is_some();
    let site = Site::new()?;
    let mut wrong = Vec::new();
    for row in TABLE {
        for (home, expected) in HOMES.into_iter().zip(row.cells) {
            if !runs_all && !row.sample.contains(&home) {
                continue;
            }
            let seen = site.boot(row, home)?;
            if !seen.is(expected) {
                let Row { cmd, files, .. } = row;
                wrong.push(format!(
                    "{cmd} with {files:?} in the home {home:?}: expected {expected:?}, but {seen}"
                ));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

#[test]
fn file_that_root_creates_belongs_to_the_owner_of_the_home() -> Result<()> {
    let lab = Lab::new()?;
    let host = lab.host(1)?;
    let home = host.dir().join("home");
    fs::create_dir(&home)?;
    chown(&home, Some(1234), None)?;
    let topology = "[topologies.alone]\nstrategy = 'epmd'\nhosts = ['my_app@127.0.0.1']";
    fs::write(host.dir().join("trunkline.toml"), topology)?;

    let mut exec = host.command(workspace::trunkline());
    exec.args(["exec", "--for", "erl", "--", "true"])
        .env("HOME", &home)
        .env("RELEASE_NODE", "my_app@127.0.0.1");
    run(exec.env("RELEASE_COOKIE", GIVEN))?;
    assert_eq!(fs::metadata(home.join(".erlang.cookie"))?.uid(), 1234);
    Ok(())
}

/// One way to start the release.
struct Row {
    /// CMD, with a space between its words.
    cmd: &'static str,
    files: Files,
    cells: Cells,
    /// The cells that run without `ALL_CASES`.
    sample: &'static [Home],
}

/// The paths and texts of the files that the user has added.
type Files = &'static [(&'static str, &'static str)];

/// The outcome in each of the [`HOMES`].
type Cells = [Outcome; HOMES.len()];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Home {
    Empty,
    /// An empty home on a read-only mount.
    ReadOnly,
    /// `exec` has written the file at an earlier start.
    OfExec,
    /// OTP has invented a cookie at an earlier start.
    OfOtp,
    /// Another application runs under `exec`, and uses the file.
    Shared,
}

#[derive(Clone, Copy, Debug)]
enum Outcome {
    /// The node has this cookie, and the agent attaches.
    Attached(&'static str),
    /// The node has this cookie, and the agent reports `cookie_mismatch`.
    Detached(&'static str),
    /// `exec` doesn't start CMD, and says this.
    Refused(&'static str),
    /// CMD ends before the application runs, and says this.
    Ends(&'static str),
}

const fn row(cmd: &'static str, files: Files, cells: Cells, sample: &'static [Home]) -> Row {
    Row {
        cmd,
        files,
        cells,
        sample,
    }
}
