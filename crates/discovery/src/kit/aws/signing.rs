//! Signature Version 4, as AWS's "Create a signed AWS API request" describes it.

use data_encoding::HEXLOWER;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use ring::{digest, hmac};

use super::credentials::Keys;

/// What the signature depends on.
#[derive(Clone, Copy)]
pub(super) struct Signed<'a> {
    pub(super) method: &'a str,
    pub(super) path: &'a str,
    pub(super) query: &'a str,
    pub(super) headers: &'a [(&'a str, &'a str)],
    pub(super) body: &'a [u8],
}

/// Where the signature is valid.
#[derive(Clone, Copy)]
pub(super) struct Scope<'a> {
    /// `20150830T123600Z`, which is also the header `x-amz-date`.
    pub(super) time: &'a str,
    pub(super) region: &'a str,
    pub(super) service: &'a str,
}

/// The value of the header `authorization`.
pub(super) fn authorization(keys: &Keys, scope: Scope<'_>, signed: Signed<'_>) -> String {
    let Scope {
        time,
        region,
        service,
    } = scope;
    let day = time.split('T').next().unwrap_or_default();
    let (request, names) = canonical(signed);
    let place = format!("{day}/{region}/{service}/aws4_request");
    let hash = HEXLOWER.encode(digest::digest(&digest::SHA256, request.as_bytes()).as_ref());
    let text = format!("AWS4-HMAC-SHA256\n{time}\n{place}\n{hash}");
    let first = format!("AWS4{}", keys.secret.expose());
    let key = [day, region, service, "aws4_request"]
        .iter()
        .fold(hmac::Key::new(hmac::HMAC_SHA256, first.as_bytes()), derive);
    let signature = HEXLOWER.encode(hmac::sign(&key, text.as_bytes()).as_ref());
    let id = &keys.id;
    format!(
        "AWS4-HMAC-SHA256 Credential={id}/{place}, SignedHeaders={names}, Signature={signature}"
    )
}

fn derive(key: hmac::Key, part: &&str) -> hmac::Key {
    hmac::Key::new(
        hmac::HMAC_SHA256,
        hmac::sign(&key, part.as_bytes()).as_ref(),
    )
}

/// The canonical request, and the names of its headers.
fn canonical(signed: Signed<'_>) -> (String, String) {
    let mut headers: Vec<(String, String)> = Vec::new();
    for (name, value) in signed.headers {
        let name = name.to_ascii_lowercase();
        let value = value.split_whitespace().collect::<Vec<_>>().join(" ");
        match headers.iter_mut().find(|(known, _)| *known == name) {
            Some((_, values)) => *values = format!("{values},{value}"),
            None => headers.push((name, value)),
        }
    }
    headers.sort_unstable();
    let names: Vec<_> = headers.iter().map(|(name, _)| name.as_str()).collect();
    let names = names.join(";");
    let mut query: Vec<_> = signed.query.split('&').collect();
    query.sort_unstable_by_key(|pair| pair.split_once('='));
    let mut text = format!(
        "{}\n{}\n{}\n",
        signed.method,
        path(signed.path),
        query.join("&")
    );
    for (name, value) in &headers {
        text += &format!("{name}:{value}\n");
    }
    let body = HEXLOWER.encode(digest::digest(&digest::SHA256, signed.body).as_ref());
    text += &format!("\n{names}\n{body}");
    (text, names)
}

/// The path without `.`, `..` and empty segments, encoded once more than it is sent.
fn path(path: &str) -> String {
    let mut segments = Vec::new();
    for segment in path.split('/') {
        match segment {
            "" | "." => {}
            ".." => {
                segments.pop();
            }
            _ => segments.push(utf8_percent_encode(segment, RESERVED).to_string()),
        }
    }
    let end = if path.ends_with('/') && !segments.is_empty() {
        "/"
    } else {
        ""
    };
    format!("/{}{end}", segments.join("/"))
}

/// All but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

#[cfg(test)]
mod tests {
    use super::*;

    /// Values of AWS's signing test suite.
    #[test]
    fn signatures_are_those_of_the_test_suite() {
        let keys = Keys::for_tests("AKIDEXAMPLE", "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY");
        let scope = Scope {
            time: "20150830T123600Z",
            region: "us-east-1",
            service: "service",
        };
        let host = ("Host", "example.amazonaws.com");
        let date = ("X-Amz-Date", scope.time);

        for (query, headers, names, signature) in [
            (
                "",
                &[host, date][..],
                "host;x-amz-date",
                "5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31",
            ),
            (
                "Param2=value2&Param1=value1",
                &[host, date],
                "host;x-amz-date",
                "b97d918cfa904a5beff61c982a1b6f458b799221646efd99d3219ec94cdf2500",
            ),
        ] {
            let signed = Signed {
                method: "GET",
                path: "/",
                query,
                headers,
                body: b"",
            };

            let place = "AKIDEXAMPLE/20150830/us-east-1/service/aws4_request";
            let expected = format!(
                "AWS4-HMAC-SHA256 Credential={place}, SignedHeaders={names}, Signature={signature}"
            );
            assert_eq!(authorization(&keys, scope, signed), expected);
        }
    }

    #[test]
    fn paths_are_encoded_twice() {
        let sent = "/test/./@connections//JBDvjfGEIAMCERw%3D";
        assert_eq!(path(sent), "/test/%40connections/JBDvjfGEIAMCERw%253D");
        assert_eq!((path("/a/.."), path("/a/")), ("/".into(), "/a/".into()));
    }
}
