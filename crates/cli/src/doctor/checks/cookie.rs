//! Whether a node accepts the cookie of this host.

use trunkline_agent::identity::cookie::{CLEAN_BUILD, build_note};
use trunkline_discovery::platform::{FoundCookie, Weakness};
use trunkline_node::Node;
use trunkline_proto::{Cookie, Reason};

use crate::doctor::finding::{Check, Finding};
use crate::fingerprint::fingerprint;
use crate::reach::cookie_pair::CookiePair;
use crate::reach::peer::Peer;

pub(super) const COOKIE: Check = Check("cookie");

/// A fingerprint is slow to compute. So each is computed once, while no deadline runs.
#[derive(Default)]
pub(crate) struct Fingerprints(Vec<(Cookie, String)>);

impl Fingerprints {
    pub(crate) fn add(&mut self, peer: &Peer) {
        for found in peer.cookies.iter().flat_map(CookiePair::each) {
            let cookie = &found.secret_cookie;
            if self.get(cookie).is_none() {
                self.0
                    .extend(fingerprint(cookie).map(|it| (cookie.clone(), it)));
            }
        }
    }

    pub(super) fn get(&self, cookie: &Cookie) -> Option<&str> {
        Some(&self.0.iter().find(|(known, _)| known == cookie)?.1)
    }
}

/// Connects to the node. The error is a failure that has nothing to do with the cookie.
pub(crate) async fn check(
    peer: &Peer,
    fingerprints: &Fingerprints,
) -> Result<(Option<Node>, Vec<Finding>), Reason> {
    let Some(cookies) = &peer.cookies else {
        let cure = "give --cookie-file FILE, or set RELEASE_COOKIE";
        return Ok((
            None,
            vec![COOKIE.fail("no_cookie", "no cookie was found here", cure)],
        ));
    };

    let shown = |which: &str, found: &FoundCookie| {
        let source = &found.source;
        match fingerprints.get(&found.secret_cookie) {
            Some(fingerprint) => format!("the {which} in {source}, fingerprint {fingerprint}"),
            None => format!("the {which} in {source}"),
        }
    };
    let old = cookies.old.as_ref().map(|old| shown("old one", old));
    let new = shown(if old.is_some() { "new one" } else { "one" }, &cookies.new);
    let new = new + build_note(peer.has_build_cookie);

    let connect = async |name| peer.connect(name, cookies).await;
    let (me, finding) = match peer.under_free_name(connect).await {
        Ok(me) => {
            let accepted = old.filter(|_| cookies.uses_old(&peer.node)).unwrap_or(new);
            (Some(me), COOKIE.ok(format!("it accepts {accepted}")))
        }
        Err(why @ Reason::CookieMismatch) => {
            let mut cure = format!(
                "{}; trunkline cookie check on its host shows its fingerprint",
                why.cure()
            );
            if peer.has_build_cookie {
                cure = format!("{cure}; {CLEAN_BUILD}");
            }
            let text = match old {
                Some(old) => format!("it refuses both {new}, and {old}"),
                None => format!("it refuses {new}"),
            };
            (None, COOKIE.fail(why.code(), text, cure))
        }
        Err(why) => return Err(why),
    };

    let weakness = Weakness::of(&cookies.new.secret_cookie)
        .into_iter()
        .min_by_key(|weakness| weakness.is_guessable());
    let weakness = weakness.map(|weakness| {
        // The details would help the readers of a report to guess.
        let text = if weakness.is_guessable() {
            "it can be guessed".to_owned()
        } else {
            weakness.to_string()
        };
        COOKIE.warn("weak_cookie", text, weakness.cure())
    });
    Ok((me, [finding].into_iter().chain(weakness).collect()))
}
