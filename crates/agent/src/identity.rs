//! The name and the cookie of the node that the agent serves.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use rustix::io::Errno;
use trunkline_discovery::config::{BuildCx, Secret};
use trunkline_discovery::platform::{
    self, CookieFileError, CookieSource, Env, FoundCookie, NameOptions, Named, PlatformError,
};
use trunkline_discovery::strategies::{self, Names};
use trunkline_node::epmd;
use trunkline_proto::{Cookie, NodeName};

use crate::config::{AgentConfig, ConfigError, Mode, NodeOptions};
use crate::erl_flags::ErlFlags;
use crate::registered::visible_nodes;

/// The node's name and its source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The name.
    pub node: NodeName,
    /// What named it, for the log.
    pub source: String,
}

/// The port of EPMD on all hosts: `ERL_EPMD_PORT`, else 4369.
///
/// # Errors
/// When the variable isn't a port.
pub fn epmd_port(env: &Env) -> Result<u16, ConfigError> {
    let Some(text) = env.text("ERL_EPMD_PORT") else {
        return Ok(epmd::DEFAULT_PORT);
    };
    let port = text.parse().ok().filter(|port| *port != 0);
    port.ok_or_else(|| {
        ConfigError::new(
            format!("{text:?} is no port"),
            "ERL_EPMD_PORT",
            "set it to a number from 1 to 65535, the same on all hosts",
        )
    })
}

/// The context in which topologies are built.
///
/// # Errors
/// As [`epmd_port`].
pub fn build_cx(env: &Env) -> Result<BuildCx, ConfigError> {
    let epmd_port = epmd_port(env)?;
    Ok(BuildCx {
        epmd_port,
        ..trunkline::build_cx(env.clone())
    })
}

impl Identity {
    /// The node to serve. The first of these that gives a name counts:
    ///
    /// 1. the configuration, then `RELEASE_NODE`
    /// 2. the only visible node in the EPMD of this host, if a topology lists it
    /// 3. the name that the topologies or the platform give this host
    /// 4. the only visible node in the EPMD of this host
    ///
    /// `Ok(None)` when none of them does. A member is named as `trunkline env` names a release.
    ///
    /// # Errors
    /// A malformed name, a platform that doesn't answer, or several registered nodes.
    pub async fn find(config: &AgentConfig, env: &Env) -> Result<Option<Self>, ConfigError> {
        if config.node.mode == Mode::Member {
            return match platform::name(env, &config.own_name(env)).await {
                Ok(named) => Ok(Some(named.into())),
                Err(why) => Err(ConfigError::new(
                    platform_error(&why).what,
                    "mode = \"member\"",
                    "name the member: [node] name, or RELEASE_NODE",
                )),
            };
        }
        let options = NameOptions {
            // The node chose its name when it started, so don't make one up from this host's address.
            host_basename: None,
            ..config.own_name(env)
        };
        if let Some(named) = platform::given(env, &options).map_err(|e| platform_error(&e))? {
            return Ok(Some(named.into()));
        }
        let registered = Self::registered(epmd_port(env)?).await;
        let names = config.names(env);
        if let Ok(Some(found)) = &registered
            && names.iter().any(|names| names.lists(&found.node))
        {
            return Ok(Some(found.clone()));
        }
        let unnamed = match platform::name(env, &options).await {
            Ok(named) => return Ok(Some(named.into())),
            Err(error) => error,
        };
        match registered? {
            Some(found) => Ok(Some(found)),
            None if matches!(
                unnamed,
                PlatformError::NoPlatform
                    | PlatformError::Kubernetes
                    | PlatformError::NoBasename { .. }
            ) =>
            {
                Ok(None)
            }
            None => Err(platform_error(&unnamed)),
        }
    }

    /// The only visible node in the EPMD of this host. `None` when there is none, or no EPMD.
    ///
    /// # Errors
    /// When there are several.
    pub async fn registered(epmd_port: u16) -> Result<Option<Self>, ConfigError> {
        let mut nodes = match visible_nodes(epmd_port).await {
            Ok(nodes) => nodes,
            Err(error) => {
                tracing::debug!("the local epmd on port {epmd_port}: {error}");
                return Ok(None);
            }
        };
        if nodes.len() > 1 {
            let names: Vec<_> = nodes.iter().map(NodeName::as_str).collect();
            return Err(ConfigError::new(
                format!("several nodes are registered here: {}", names.join(", ")),
                format!("local epmd, port {epmd_port}"),
                "say which one: [node] name, or RELEASE_NODE",
            ));
        }
        let source = SocketAddr::from(([127, 0, 0, 1], epmd_port));
        Ok(nodes.pop().map(|node| Self {
            node,
            source: format!("the only node in epmd at {source}"),
        }))
    }
}

impl From<Named> for Identity {
    fn from(named: Named) -> Self {
        let source = named.source.to_string();
        let node = named.node;
        Self { node, source }
    }
}

/// How often [`wait`] asks EPMD.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// As [`Identity::find`], but waits for a node to register when nothing names it.
///
/// # Errors
/// As [`Identity::find`].
pub async fn wait(config: &AgentConfig, env: &Env) -> Result<Identity, ConfigError> {
    let mut logged = false;
    loop {
        if let Some(found) = Identity::find(config, env).await? {
            return Ok(found);
        }
        if !logged {
            let port = epmd_port(env)?;
            tracing::info!(
                "no node is registered yet, waiting · local epmd, port {port} · start it, or set [node] name"
            );
            logged = true;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

impl AgentConfig {
    /// [`own_name`](Self::own_name) in an empty environment.
    pub fn name_options(&self) -> NameOptions {
        self.own_name(&Env::from_iter([("", "")]))
    }

    /// How the own node is named: `[node] name`, else the name that the topologies look for, so that peers find it. On a platform its own
    /// topology decides.
    pub fn own_name(&self, env: &Env) -> NameOptions {
        let release = env.text("RELEASE_NAME").and_then(|name| name.parse().ok());
        NameOptions {
            config: self.node.name.clone(),
            ..strategies::own_name(self.names(env), release.as_ref())
        }
    }

    /// The own node's name for people, as far as it is known without a request.
    pub fn own_name_shown(&self, env: &Env) -> String {
        let options = self.own_name(env);
        if let Ok(Some(named)) = platform::given(env, &options) {
            return named.node.to_string();
        }
        let basename = options.basename_on(options.platform_here(env));
        let named = basename.map(|basename| format!("{basename}@ADDRESS"));
        named.unwrap_or_else(|| "named by the platform or the local EPMD".to_owned())
    }

    /// How each topology names its nodes, in order.
    pub fn names(&self, env: &Env) -> Vec<Names> {
        let each = self.topologies.iter();
        each.map(|topology| Names::of(topology.table(), env))
            .collect()
    }
}

fn platform_error(error: &PlatformError) -> ConfigError {
    ConfigError::new(error.to_string(), error.place(), error.cure())
}

/// The places that [`cookie`] searches after the configuration, for errors.
pub const COOKIE_PLACES: &str =
    "-setcookie in vm.args, RELEASE_COOKIE, $RELEASE_ROOT/releases/COOKIE, $HOME/.erlang.cookie";

/// The cookie, from the first of: the file `flag`, the configuration, and the usual places of OTP and
/// releases. `Ok(None)` when there is none.
///
/// # Errors
/// When the flag or the configuration names a place without a cookie, or a cookie can't be used.
pub fn cookie(
    env: &Env,
    flag: Option<&Path>,
    node: &NodeOptions,
) -> Result<Option<FoundCookie>, ConfigError> {
    let failed = |error: CookieFileError| {
        let cure = cookie_cure(&error);
        ConfigError::new(error.why, error.place, cure)
    };
    match (flag, &node.cookie) {
        (None, Some(secret @ Secret::Env(name))) => {
            from_variable(env, name, &secret.source()).map(Some)
        }
        (None, Some(secret @ Secret::File(path))) => {
            let source = CookieSource::ConfigFile(path.clone());
            let found = platform::file_cookie(path, source).map_err(failed)?;
            found.map(Some).ok_or_else(|| {
                let what = format!("cookie is to come from {}: no such file", secret.source());
                ConfigError::new(what, "[node]", "make it a file that this user can read")
            })
        }
        (None, None) => match flag_cookie(env) {
            Some(found) => Ok(Some(found)),
            None => platform::cookie(env, None, None).map_err(failed),
        },
        _ => platform::cookie(env, flag, None).map_err(failed),
    }
}

/// The cookie after `-setcookie` in `vm.args`, as relx releases have it, or in the variables with flags for `erl`. It wins over all
/// others, except in a mix release: the script there adds a `-setcookie` of its own, and OTP ignores two of them.
fn flag_cookie(env: &Env) -> Option<FoundCookie> {
    let made_by_mix = |root: &Path| root.join("releases/COOKIE").exists();
    if env.path("RELEASE_ROOT").is_some_and(made_by_mix) {
        return None;
    }
    let flags = ErlFlags::of(env);
    // `${RELEASE_COOKIE}` there is for relx to replace.
    let flag = flags
        .find("-setcookie")
        .filter(|it| !it.value.contains('$'))?;
    Some(FoundCookie {
        secret_cookie: Cookie::new(flag.value.as_bytes()).ok()?,
        source: CookieSource::Command(flag.place.to_owned()),
        file_mode: None,
    })
}

/// `~/.erlang.cookie` has mode 0400, so that only its owner can read it.
fn cookie_cure(error: &CookieFileError) -> &'static str {
    if error.why == io::Error::from(Errno::ACCESS).to_string() {
        "run trunkline as the file's owner (User= in its unit)"
    } else {
        "put the cookie there, or name another place"
    }
}

/// The BEAM takes each byte of the variable, also a newline at the end.
fn from_variable(env: &Env, name: &str, shown: &str) -> Result<FoundCookie, ConfigError> {
    let wrong = |what: String| {
        ConfigError::new(
            what,
            "[node]",
            format!("set {}", shown.trim_start_matches('$')),
        )
    };
    let value = env
        .bytes(name)
        .ok_or_else(|| wrong(format!("cookie is to come from {shown}, which is not set")))?;
    let secret_cookie =
        Cookie::new(value).map_err(|error| wrong(format!("{error} (from {shown})")))?;
    Ok(FoundCookie {
        secret_cookie,
        source: CookieSource::ConfigVariable(shown.trim_start_matches('$').to_owned()),
        file_mode: None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cookie_in_vm_args_counts_unless_mix_made_the_release() {
        let folder = tempfile::tempdir().unwrap();
        let release = folder.path().join("releases/1");
        std::fs::create_dir_all(&release).unwrap();
        std::fs::write(
            release.join("vm.args"),
            "-name app@10.0.0.1\n-setcookie hush\n",
        )
        .unwrap();
        let mut env: Env = [("RELEASE_VSN", "1"), ("RELEASE_COOKIE", "other")]
            .into_iter()
            .collect();
        env.set("RELEASE_ROOT", folder.path());
        let cookie = |env: &Env| cookie(env, None, &NodeOptions::default()).unwrap().unwrap();
        let found = cookie(&env);
        assert_eq!(found.secret_cookie, Cookie::new("hush").unwrap());
        assert!(
            found.source.to_string().ends_with("vm.args"),
            "{}",
            found.source
        );
        std::fs::write(release.join("vm.args"), "-setcookie ${RELEASE_COOKIE}\n").unwrap();
        assert_eq!(cookie(&env).secret_cookie, Cookie::new("other").unwrap());
        std::fs::write(release.join("vm.args"), "-setcookie hush\n").unwrap();
        std::fs::write(folder.path().join("releases/COOKIE"), "mixed").unwrap();
        assert_eq!(cookie(&env).secret_cookie, Cookie::new("other").unwrap());
    }
}
