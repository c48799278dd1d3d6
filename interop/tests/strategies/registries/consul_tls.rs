use std::fs;
use std::process::Command;

use anyhow::Result;
use trunkline_interop::workspace::conda;

use crate::registries::hardened::{NODE, certificates, member, server_files};
use crate::registries::server::{Server, free_ports};

#[test]
fn consul_takes_a_client_certificate_and_a_renewed_token() -> Result<()> {
    let program = conda("consul")?;
    let (folder, mut variables) = certificates("CONSUL")?;
    let [https, server, lan] = free_ports();
    let config = format!(
        "{}\nverify_incoming_https = true\ndisable_update_check = true\n\
         ports {{ http = -1, dns = -1, grpc = -1, serf_wan = -1, \
         https = {https}, server = {server}, serf_lan = {lan} }}\n\
         acl {{ enabled = true, default_policy = \"deny\", \
         tokens {{ master = \"sesame\", agent = \"sesame\" }} }}",
        server_files(folder.path())
    );
    let _consul = Server::new(https, move |_| {
        let mut consul = Command::new(&program);
        consul.env("CHECKPOINT_DISABLE", "1");
        consul.args(["agent", "-dev", "-bind=127.0.0.1", "-hcl", &config]);
        consul
    });
    let token = folder.path().join("token");
    fs::write(&token, "stale")?;
    variables.extend([
        ("CONSUL_HTTP_ADDR".into(), format!("127.0.0.1:{https}")),
        ("CONSUL_HTTP_SSL".into(), "true".into()),
        ("CONSUL_HTTP_TOKEN_FILE".into(), token.display().to_string()),
    ]);
    let refused = member("consul", "", &variables);
    refused.until_fails();
    fs::write(&token, "sesame\n")?;
    refused.until_lists(&[NODE]);

    variables.retain(|(name, _)| name != "CONSUL_CLIENT_CERT");
    member("consul", "", &variables).until_fails();
    Ok(())
}
