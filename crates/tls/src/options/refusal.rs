//! Why options can't be used.

/// What is wrong, and the way out if OTP itself accepts the options.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) what: String,
    pub(crate) way_out: Option<&'static str>,
}

impl Refusal {
    /// OTP follows this option, and ignoring it could mean to verify less than the node.
    pub(super) fn unfollowed(what: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            way_out: Some(OWN_FILES),
        }
    }

    /// The refusal of `option`, if it replaces certificates by a shared secret.
    pub(super) fn of_shared_key(option: &str) -> Option<Self> {
        SHARED_KEY.contains(&option).then(|| Self {
            what: "pre-shared keys are not supported".to_owned(),
            way_out: Some(CERTIFICATES),
        })
    }

    /// For a file whose `text` is no term. OTP evaluates the file, so an option may hold code.
    pub(super) fn of_syntax(why: String, text: &str) -> Self {
        let code = text.lines().filter_map(|line| line.split('%').next());
        let words = code.flat_map(|it| it.split(|c: char| !c.is_alphanumeric() && c != '_'));
        let has = |option: &&&str| words.clone().any(|word| word == **option);
        let Some(option) = SHARED_KEY.iter().chain(TAKE_CODE).find(has) else {
            return why.into();
        };

        let code = || Self::unfollowed(format!("Erlang code cannot run here ({why})"));
        let refusal = Self::of_shared_key(option).unwrap_or_else(code);
        refusal.at(&format!("option {option}"))
    }

    pub(super) fn at(mut self, place: &str) -> Self {
        self.what = format!("{place}: {}", self.what);
        self
    }
}

impl From<String> for Refusal {
    fn from(what: String) -> Self {
        Self {
            what,
            way_out: None,
        }
    }
}

const SHARED_KEY: &[&str] = &["psk_identity", "srp_identity", "user_lookup_fun"];

/// Options whose value is mostly a fun or a call.
#[rustfmt::skip]
const TAKE_CODE: &[&str] = &[
    "customize_hostname_check", "partial_chain", "sni_fun", "cacerts", "password", "verify_fun",
];

const OWN_FILES: &str = "the agent can't follow this option, so give it files of its own in [node.tls] of \
                         trunkline.toml: cacertfile, certfile and keyfile, or an optfile without this option";

const CERTIFICATES: &str = "the agent can't follow this option, and reaches only nodes with certificates: \
                            trunkline tls init makes them";
