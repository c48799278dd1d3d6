//! What an error of AWS means, and what to do about it.

use std::time::{Duration, SystemTime};

use quick_xml::Reader;
use quick_xml::events::Event;
use serde::Deserialize;

use crate::DiscoverError;
use crate::http::Reply;

/// AWS refuses signatures that are older or newer.
const MAX_SKEW: Duration = Duration::from_secs(5 * 60);

/// The code and the message in an answer.
pub(super) struct Refusal {
    code: String,
    message: String,
}

/// Whose fault it is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    NotAllowed,
    TooMany,
    Keys,
    Clock,
    Region,
    Other,
}

impl Refusal {
    /// Reads the forms of EC2, of the Query protocol and of JSON.
    pub(super) fn read(reply: &Reply) -> Self {
        #[derive(Default, Deserialize)]
        #[serde(default)]
        struct Json {
            #[serde(rename = "__type")]
            code: String,
            #[serde(alias = "Message")]
            message: String,
        }
        let found: Json = serde_json::from_slice(&reply.body).unwrap_or_default();
        // `com.amazonaws.ecs#AccessDeniedException`
        let code = found.code.rsplit('#').next().unwrap_or_default();
        if !code.is_empty() {
            return Self {
                code: code.to_owned(),
                message: found.message,
            };
        }
        Self {
            code: text_of(&reply.body, b"Code"),
            message: text_of(&reply.body, b"Message"),
        }
    }

    /// Whether other credentials could help.
    pub(super) fn is_about_keys(&self) -> bool {
        self.kind() == Kind::Keys
    }

    fn kind(&self) -> Kind {
        match self.code.as_str() {
            "UnauthorizedOperation" | "AccessDenied" | "AccessDeniedException" => Kind::NotAllowed,
            "RequestLimitExceeded"
            | "Throttling"
            | "ThrottlingException"
            | "ThrottledException"
            | "RequestThrottledException"
            | "TooManyRequestsException" => Kind::TooMany,
            "RequestTimeTooSkewed" | "RequestInTheFuture" => Kind::Clock,
            "AuthFailure"
            | "SignatureDoesNotMatch"
            | "InvalidSignatureException"
            | "IncompleteSignature"
            | "InvalidClientTokenId"
            | "UnrecognizedClientException"
            | "ExpiredToken"
            | "ExpiredTokenException"
            | "RequestExpired"
            | "InvalidIdentityToken" => Kind::Keys,
            "OptInRequired" => Kind::Region,
            _ => Kind::Other,
        }
    }

    /// The error for the action `ec2:DescribeInstances` with the keys from `origin`. Its text is
    /// the same for each repetition.
    pub(super) fn error(&self, reply: &Reply, action: &str, origin: &str) -> DiscoverError {
        let api = reply.from();
        let code = reply.quote(&self.code);
        let kind = match self.kind() {
            Kind::Keys if is_skewed(reply) => Kind::Clock,
            kind => kind,
        };

        let mut status = reply.status;
        let (what, cure) = match kind {
            Kind::NotAllowed => (
                format!("the credentials from {origin} do not allow {action} ({code})"),
                format!(
                    r#"add {{"Effect": "Allow", "Action": "{action}", "Resource": "*"}} to the IAM policy"#
                ),
            ),
            Kind::TooMany => {
                // Some services say 400, which would be a lasting error.
                status = 429;
                (
                    format!("the account has too many requests at {api} ({code})"),
                    "retrying more slowly; raise polling_interval".into(),
                )
            }
            Kind::Clock => (
                format!("{api} refuses the time of this host ({code})"),
                "set the clock of this host, for example with chrony".into(),
            ),
            Kind::Keys => (
                format!("{api} does not accept the credentials from {origin} ({code})"),
                "check the access key, its secret and its session token".into(),
            ),
            Kind::Region => (
                format!("the account does not use the region of {api} ({code})"),
                "set region, or switch the region on for the account".into(),
            ),
            Kind::Other if code.is_empty() => (
                format!("{api} answers {action} with {status} and no error of AWS"),
                "check endpoint, and that no proxy is in between".into(),
            ),
            Kind::Other => (
                format!(
                    "{api} answers {action} with {status} ({code}: {})",
                    reply.quote(&self.message)
                ),
                match status {
                    500.. => "retrying".into(),
                    _ => "check the options of the topology".into(),
                },
            ),
        };

        DiscoverError::Status {
            status,
            what,
            cure,
            retry_after: reply.retry_after,
        }
    }
}

/// Whether the clocks differ too much. Some services say only that the signature is wrong.
fn is_skewed(reply: &Reply) -> bool {
    let theirs = reply.header("date").map(httpdate::parse_http_date);
    let Some(Ok(theirs)) = theirs else {
        return false;
    };
    let ours = SystemTime::now();
    let difference = ours.duration_since(theirs);
    difference.unwrap_or_else(|later| later.duration()) > MAX_SKEW
}

/// The text of the first element with this name.
fn text_of(body: &[u8], name: &[u8]) -> String {
    let mut reader = Reader::from_reader(body);
    loop {
        match reader.read_event() {
            Ok(Event::Start(tag)) if tag.local_name().as_ref() == name => {
                let text = reader.read_text(tag.name());
                let text = text
                    .ok()
                    .and_then(|text| text.decode().ok().map(Into::into));
                return text.unwrap_or_default();
            }
            Ok(Event::Eof) | Err(_) => return String::new(),
            Ok(_) => {}
        }
    }
}
