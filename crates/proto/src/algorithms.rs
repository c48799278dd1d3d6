//! Names the algorithms of certificates in messages.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

/// `ECDSA with SHA-512 by a key of type P-521, which is not supported`. The arguments are the
/// contents of an `AlgorithmIdentifier` (RFC 5280, section 4.1.1.2).
pub fn unsupported(signature: &[u8], key: Option<&[u8]>) -> String {
    let key = key.map(|key| format!(" by a key of type {}", name(key)));
    let signature = name(signature);
    let key = key.unwrap_or_default();
    format!("{signature}{key}, which is not supported")
}

fn name(identifier: &[u8]) -> String {
    let found = match oid(identifier) {
        Some((kind, curve)) if kind == EC_KEY => oid(curve),
        found => found,
    };
    let Some((oid, _)) = found else {
        return "an unknown algorithm".into();
    };
    let known = NAMES.iter().find(|(known, _)| *known == oid);
    known.map_or_else(|| format!("OID {oid}"), |(_, name)| (*name).into())
}

/// The object identifier at the start of `der` with dots (X.690, section 8.19), and the rest.
fn oid(der: &[u8]) -> Option<(String, &[u8])> {
    let [6, length, rest @ ..] = der else {
        return None;
    };
    let (bytes, rest) = rest.split_at_checked(usize::from(*length))?;
    let mut arcs = bytes.split_inclusive(|byte| *byte < 0x80).map(|digits| {
        digits
            .iter()
            .fold(0, |arc: u64, digit| arc << 7 | u64::from(digit & 0x7f))
    });
    let both = arcs.next()?;
    let first = (both / 40).min(2);
    let arcs = [first, both.saturating_sub(first.saturating_mul(40))]
        .into_iter()
        .chain(arcs);
    let arcs: Vec<_> = arcs.map(|arc| arc.to_string()).collect();
    Some((arcs.join("."), rest))
}

/// Its parameter is the curve.
const EC_KEY: &str = "1.2.840.10045.2.1";

/// From RFC 3279, 4055, 5480, 5758 and 8410.
const NAMES: &[(&str, &str)] = &[
    ("1.2.840.113549.1.1.1", "RSA"),
    ("1.2.840.113549.1.1.4", "RSA with MD5"),
    ("1.2.840.113549.1.1.5", "RSA with SHA-1"),
    ("1.2.840.113549.1.1.10", "RSA-PSS"),
    ("1.2.840.113549.1.1.11", "RSA with SHA-256"),
    ("1.2.840.113549.1.1.14", "RSA with SHA-224"),
    ("1.2.840.10045.4.1", "ECDSA with SHA-1"),
    ("1.2.840.10045.4.3.1", "ECDSA with SHA-224"),
    ("1.2.840.10045.4.3.2", "ECDSA with SHA-256"),
    ("1.2.840.10045.4.3.3", "ECDSA with SHA-384"),
    ("1.2.840.10045.4.3.4", "ECDSA with SHA-512"),
    ("1.2.840.10045.3.1.7", "P-256"),
    ("1.3.132.0.10", "secp256k1"),
    ("1.3.132.0.34", "P-384"),
    ("1.3.132.0.35", "P-521"),
    ("1.3.101.113", "Ed448"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn algorithm_is_named_or_shown_as_its_oid() {
        for (identifier, expected) in [
            (
                &b"\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x05\x2b\x81\x04\x00\x23"[..],
                "P-521",
            ),
            (
                b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x05\x05\x00",
                "RSA with SHA-1",
            ),
            (b"\x06\x03\x88\x37\x03", "OID 2.999.3"),
            (b"\x06\x09\x2a", "an unknown algorithm"),
            (b"", "an unknown algorithm"),
        ] {
            assert_eq!(name(identifier), expected);
        }
    }
}
