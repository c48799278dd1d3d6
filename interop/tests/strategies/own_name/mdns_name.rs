//! A node that is named after this host's `NAME.local`, which neither DNS nor the hosts file has.

use trunkline_interop::otp::Otp;
use trunkline_interop::verb::Said;
use trunkline_interop::workspace;

use super::{COOKIE, Site};

#[test]
fn full_name_of_this_host_is_this_host() {
    let site = Site::new("local", Vec::new());
    let host = site.host(1);
    let node = Otp::on(&host, "app@mac.local", COOKIE, &[]).unwrap();
    let ping_on = |host_name: &str| {
        let mut command = host.command("unshare");
        command.args([
            "--uts",
            "sh",
            "-c",
            r#"hostname "$0" && exec "$@""#,
            host_name,
        ]);
        command
            .arg(workspace::trunkline())
            .args(["ping", node.name()]);
        Said::of(command.env("RELEASE_COOKIE", COOKIE)).unwrap()
    };
    for own in ["mac.local", "Mac"] {
        let said = ping_on(own);
        assert_eq!(said.code, 0, "{own}: {said:?}");
    }
    let said = ping_on("other.local");
    assert!(format!("{said:?}").contains("unresolved"), "{said:?}");
}
