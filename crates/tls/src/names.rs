//! The hosts that a certificate is for, by OTP's rules.
//!
//! rustls reads subject alternative names only and accepts wildcards there. OTP falls back to the
//! common name, and accepts wildcards only in that. A probe explains why two OTP nodes don't
//! connect, so it follows their rules.
//!
//! `x509-parser` would replace [`Der`] and add 18 crates to the binary.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The names in a certificate, and when it expires.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Names {
    dns: Vec<String>,
    addresses: Vec<IpAddr>,
    /// There are alternative names of other kinds.
    others: bool,
    common: Vec<String>,
    not_after: Option<String>,
    /// Issuer and subject are the same.
    pub(crate) self_issued: bool,
}

impl Names {
    /// Reads a certificate in DER form; `None` when it is malformed.
    #[must_use]
    pub fn of(certificate: &[u8]) -> Option<Self> {
        let ([issuer, validity, subject], mut rest) = parts(certificate)?;
        let _key = rest.next()?;
        let mut names = Self {
            common: common_names(subject).collect(),
            not_after: Der(validity).nth(1).and_then(rfc3339),
            self_issued: issuer == subject,
            ..Self::default()
        };
        for value in extensions(rest, ALTERNATIVE_NAMES) {
            value.parts().for_each(|name| names.add(name));
        }
        Some(names)
    }

    fn add(&mut self, (tag, name): (u8, &[u8])) {
        match (tag, std::str::from_utf8(name), address(name)) {
            (DNS_NAME, Ok(name), _) => self.dns.push(name.to_owned()),
            (ADDRESS, _, Some(address)) => self.addresses.push(address),
            _ => self.others = true,
        }
    }

    /// Whether the certificate is for this host, the part of a node's name after the `@`.
    ///
    /// The host must be one of the DNS names. Without alternative names it must match the common
    /// name, whose first label may contain a wildcard. An address may be among the DNS names, where
    /// OTP 25 looks for it, or among the addresses, where OTP 27 does.
    #[must_use]
    pub fn include(&self, host: &str) -> bool {
        let address: Option<IpAddr> = host.parse().ok();
        if self.dns.iter().any(|name| name.eq_ignore_ascii_case(host)) {
            return true;
        }
        if let Some(address) = address {
            return self.addresses.contains(&address);
        }
        let alternatives = self.others || !self.dns.is_empty() || !self.addresses.is_empty();
        !alternatives && self.common.iter().any(|name| common_name_is(name, host))
    }

    /// Whether the certificate is for this address.
    pub(crate) fn include_address(&self, address: IpAddr) -> bool {
        self.addresses.contains(&address)
    }

    /// When the certificate expires, as in `2030-01-31T23:59:59Z`.
    #[must_use]
    pub fn not_after(&self) -> Option<&str> {
        self.not_after.as_deref()
    }

    /// Empty when there is none.
    pub(crate) fn common_name(&self) -> &str {
        self.common.first().map_or("", String::as_str)
    }

    /// All names, for people.
    #[must_use]
    pub fn shown(&self) -> String {
        let mut all = self.dns.clone();
        let addresses = self.addresses.iter().map(ToString::to_string);
        all.extend(addresses.filter(|address| !self.dns.contains(address)));
        if all.is_empty() && !self.others {
            all.extend(self.common.iter().cloned());
        }
        if all.is_empty() {
            return "no host".to_owned();
        }
        all.join(", ")
    }
}

/// The encoded issuer and subject of a certificate.
pub(crate) fn issuer_and_subject(certificate: &[u8]) -> Option<(&[u8], &[u8])> {
    let ([issuer, _, subject], _) = parts(certificate)?;
    Some((issuer, subject))
}

/// The identifiers of the issuer's key and of the subject's, see RFC 5280 section 4.2.1.
pub(crate) fn key_ids(certificate: &[u8]) -> (Option<&[u8]>, Option<&[u8]>) {
    let value = |id| extensions(parts(certificate)?.1, id).next();
    let issuer = value(AUTHORITY_KEY).and_then(|it| it.parts().find(|(tag, _)| *tag == KEY_ID));
    let subject = value(SUBJECT_KEY).and_then(|mut it| it.next());
    (issuer.map(|(_, id)| id), subject.map(|(_, id)| id))
}

/// The values of the extensions with this identifier, in the fields after the subject.
fn extensions<'a>(mut fields: Der<'a>, id: &'static [u8]) -> impl Iterator<Item = Der<'a>> {
    let all = fields.find(|(tag, _)| *tag == EXTENSIONS);
    let all = all.into_iter().flat_map(|(_, all)| Der(all).parts());
    all.filter_map(move |(_, extension)| {
        let mut fields = Der(extension);
        let is_wanted = fields.next()?.1 == id;
        is_wanted.then_some(Der(fields.last()?.1))
    })
}

/// The encoded issuer, validity and subject, and the fields after the subject.
fn parts(certificate: &[u8]) -> Option<([&[u8]; 3], Der<'_>)> {
    let mut body = Der(certificate).parts().parts();
    // The version, which is optional, or the serial number.
    if body.next()?.0 == VERSION {
        body.next()?;
    }
    let _algorithm = body.next()?;
    let (_, issuer) = body.next()?;
    let (_, validity) = body.next()?;
    let (_, subject) = body.next()?;
    Some(([issuer, validity, subject], body))
}

/// RFC 5280 section 4.1.2.5: `YYMMDDHHMMSSZ` from 1950 to 2049, otherwise `YYYYMMDDHHMMSSZ`.
fn rfc3339((_, time): (u8, &[u8])) -> Option<String> {
    let digits = std::str::from_utf8(time).ok()?.strip_suffix('Z')?;
    let mut text = match digits.len() {
        _ if !digits.bytes().all(|byte| byte.is_ascii_digit()) => return None,
        12 if digits < "50" => format!("20{digits}Z"),
        12 => format!("19{digits}Z"),
        14 => format!("{digits}Z"),
        _ => return None,
    };
    for (at, separator) in [(12, ':'), (10, ':'), (8, 'T'), (6, '-'), (4, '-')] {
        text.insert(at, separator);
    }
    Some(text)
}

fn common_names(subject: &[u8]) -> impl Iterator<Item = String> {
    let pairs = Der(subject).flat_map(|(_, set)| Der(set));
    pairs.filter_map(|(_, pair)| {
        let mut pair = Der(pair);
        let kind = pair.next()?.1;
        let value = pair.next()?.1;
        let name = std::str::from_utf8(value).ok()?;
        (kind == COMMON_NAME).then(|| name.to_owned())
    })
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = |bytes: [u8; 4]| Ipv4Addr::from(bytes).into();
    let v6 = |bytes: [u8; 16]| Ipv6Addr::from(bytes).into();
    let four = bytes.try_into().ok().map(v4);
    four.or_else(|| bytes.try_into().ok().map(v6))
}

/// OTP accepts a wildcard anywhere in the first label of a common name.
fn common_name_is(name: &str, host: &str) -> bool {
    let (name, host) = (name.to_ascii_lowercase(), host.to_ascii_lowercase());
    let split = |text: &str| match text.split_once('.') {
        Some((first, rest)) => (first.to_owned(), rest.to_owned()),
        None => (text.to_owned(), String::new()),
    };
    let ((pattern, rest), (label, domain)) = (split(&name), split(&host));
    if rest != domain {
        return false;
    }
    match pattern.split_once('*') {
        None => pattern == label,
        Some((before, after)) => {
            label.len() >= before.len() + after.len()
                && label.starts_with(before)
                && label.ends_with(after)
        }
    }
}

/// Tags of DER, see RFC 5280.
const VERSION: u8 = 0xa0;
const EXTENSIONS: u8 = 0xa3;
const KEY_ID: u8 = 0x80;
const DNS_NAME: u8 = 0x82;
const ADDRESS: u8 = 0x87;
/// 2.5.4.3
const COMMON_NAME: &[u8] = &[0x55, 0x04, 0x03];
/// 2.5.29.14
const SUBJECT_KEY: &[u8] = &[0x55, 0x1d, 0x0e];
/// 2.5.29.35
const AUTHORITY_KEY: &[u8] = &[0x55, 0x1d, 0x23];
/// 2.5.29.17
const ALTERNATIVE_NAMES: &[u8] = &[0x55, 0x1d, 0x11];

/// The tags and contents of DER values that follow each other. Ends at a malformed one.
struct Der<'a>(&'a [u8]);

impl<'a> Der<'a> {
    /// The parts of the first value, a sequence.
    fn parts(mut self) -> Self {
        Self(self.next().map_or(&[], |(_, content)| content))
    }
}

impl<'a> Iterator for Der<'a> {
    type Item = (u8, &'a [u8]);

    fn next(&mut self) -> Option<Self::Item> {
        let [tag, first, rest @ ..] = self.0 else {
            return None;
        };
        let (length, rest) = match first {
            0..=0x7f => (usize::from(*first), rest),
            0x81..=0x84 => {
                let (digits, rest) = rest.split_at_checked(usize::from(first & 0x7f))?;
                let length = digits
                    .iter()
                    .fold(0, |all, digit| all << 8 | usize::from(*digit));
                (length, rest)
            }
            _ => return None,
        };
        let (content, rest) = rest.split_at_checked(length)?;
        self.0 = rest;
        Some((*tag, content))
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DnType, KeyPair, SanType};

    use super::*;

    fn names(common: Option<&str>, alternatives: Vec<SanType>) -> Names {
        Names::of(&certificate(common, alternatives)).unwrap()
    }

    fn certificate(common: Option<&str>, alternatives: Vec<SanType>) -> Vec<u8> {
        let mut params = CertificateParams::default();
        params.distinguished_name = rcgen::DistinguishedName::new();
        if let Some(common) = common {
            params.distinguished_name.push(DnType::CommonName, common);
        }
        params.subject_alt_names = alternatives;
        let key = KeyPair::generate().unwrap();
        params.self_signed(&key).unwrap().der().to_vec()
    }

    fn dns(name: &str) -> SanType {
        SanType::DnsName(name.try_into().unwrap())
    }

    #[test]
    fn alternative_names_count_before_the_common_name() {
        let both = names(Some("old.example.com"), vec![dns("App.example.com")]);
        assert!(both.include("app.example.com"));
        assert!(!both.include("old.example.com"));
        assert_eq!(both.shown(), "App.example.com");
        assert!(names(Some("old.example.com"), Vec::new()).include("OLD.example.com"));
        assert!(both.self_issued);
    }

    #[test]
    fn wildcards_in_common_names_only() {
        assert!(names(Some("*.example.com"), Vec::new()).include("a.example.com"));
        assert!(names(Some("a*z.example.com"), Vec::new()).include("a--z.example.com"));
        assert!(!names(Some("az*za.example.com"), Vec::new()).include("aza.example.com"));
        assert!(!names(Some("*.example.com"), Vec::new()).include("a.b.example.com"));
        assert!(!names(None, vec![dns("*.example.com")]).include("a.example.com"));
    }

    #[test]
    fn addresses_as_text_or_as_addresses() {
        let address: IpAddr = "10.0.0.5".parse().unwrap();
        let as_address = names(None, vec![SanType::IpAddress(address)]);
        assert!(as_address.include("10.0.0.5") && as_address.include_address(address));
        assert!(names(None, vec![dns("10.0.0.5")]).include("10.0.0.5"));
        assert!(!names(Some("10.0.0.5"), Vec::new()).include("10.0.0.5"));
        let six = names(None, vec![SanType::IpAddress("::1".parse().unwrap())]);
        assert!(six.include("::1") && six.include("0:0:0:0:0:0:0:1"));
    }

    #[test]
    fn a_certificate_cut_or_changed_anywhere_is_no_panic() {
        let whole = certificate(Some("a"), vec![dns("b"), dns("c")]);
        for end in 0..whole.len() {
            assert_eq!(Names::of(&whole[..end]), None);
        }
        for at in 0..whole.len() {
            let mut changed = whole.clone();
            changed[at] ^= 0xff;
            let _whatever = Names::of(&changed);
        }
    }
}
