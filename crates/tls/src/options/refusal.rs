//! Why options can't be used. No refusal quotes a value, because it may be a password or a part of one.

use trunkline_etf::ParseError;

use super::outline::Outline;

/// What is wrong, and what to do.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) what: String,
    pub(crate) way_out: &'static str,
}

impl Refusal {
    /// OTP follows this option, and ignoring it could mean to verify less than the node.
    pub(super) fn unfollowed(what: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            way_out: OWN_FILES,
        }
    }

    /// The refusal of `option`, if it replaces certificates by a shared secret.
    pub(super) fn of_shared_key(option: &str) -> Option<Self> {
        SHARED_KEY.contains(&option).then(|| Self {
            what: "pre-shared keys are not supported".to_owned(),
            way_out: CERTIFICATES,
        })
    }

    /// For a file whose `text` is no term. OTP evaluates the file, so an option may hold code.
    pub(super) fn of_syntax(why: &ParseError, text: &str) -> Self {
        let outline = Outline::of(text);
        let shared = |word| Some(Self::of_shared_key(word)?.at(&format!("option {word}")));
        if let Some(refusal) = outline.words().find_map(shared) {
            return refusal;
        }

        // The parser's own words may quote a character.
        let ParseError { line, column, .. } = why;
        Self::from(match outline.option_at(*line, *column) {
            None if outline.words().any(|word| word == "password") => {
                format!("line {line}, column {column}: this is no plain term")
            }
            None => why.to_string(),
            Some(option) if option.ends_with("file") => format!("option {option}: {why}"),
            Some(option) => format!(
                "option {option}: line {line}, column {column}: the value is no plain term, and Erlang code cannot run here"
            ),
        })
    }

    pub(super) fn at(mut self, place: &str) -> Self {
        self.what = format!("{place}: {}", self.what);
        self
    }
}

/// For an option that we can't read or don't know. OTP may accept it all the same.
impl From<String> for Refusal {
    fn from(what: String) -> Self {
        Self {
            what,
            way_out: CORRECT_OR_OWN_FILES,
        }
    }
}

const SHARED_KEY: &[&str] = &["psk_identity", "srp_identity", "user_lookup_fun"];

const CORRECT_OR_OWN_FILES: &str = "if OTP accepts this, give the agent files of its own in [node.tls] of \
                                    trunkline.toml: cacertfile, certfile and keyfile; otherwise correct it";

const OWN_FILES: &str = "the agent can't follow this option, so give it files of its own in [node.tls] of \
                         trunkline.toml: cacertfile, certfile and keyfile, or an optfile without this option";

const CERTIFICATES: &str = "the agent can't follow this option, and reaches only nodes with certificates: \
                            trunkline tls init makes them";
