//! Finds the certificate that ends first in a node's chains.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use trunkline_etf::Term;

use crate::files::{MAX_CHAIN, certificates};
use crate::names::{issuer_and_subject, key_ids};
use crate::{Names, Tls};

/// A certificate that a node's options name.
#[derive(Clone, Debug)]
pub struct Held {
    /// The node shows it as its own. The others may be its issuers.
    is_own: bool,
    /// Empty when the options contain the certificate itself.
    file: String,
    der: Vec<u8>,
}

/// The certificate that ends first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Earliest {
    /// As in `2030-01-31T23:59:59Z`.
    pub not_after: String,
    /// The common name of a CA. `None`: it is the node's own certificate.
    pub authority: Option<String>,
    /// Empty when the options contain the certificate itself.
    pub file: String,
    /// Equal for copies of one certificate.
    pub id: u64,
}

impl Tls {
    /// The certificates that the files hold now. `None` when a file can't be read.
    #[must_use]
    pub fn held(&self) -> Option<Vec<Held>> {
        let own = self.certfiles().into_iter().map(|file| (file, true));
        let trusted = self.cacertfiles().into_iter().map(|file| (file, false));
        let mut held = Vec::new();
        for (file, begins_with_own) in own.chain(trusted) {
            let all = certificates(file).ok()?.into_iter().enumerate();
            held.extend(all.map(|(n, der)| Held {
                is_own: begins_with_own && n == 0,
                file: file.display().to_string(),
                der: der.to_vec(),
            }));
        }
        Some(held)
    }
}

impl Held {
    /// `[{IsOwn, File, Der}]` for the certificates of `all` that are in a chain.
    #[must_use]
    pub fn to_term(all: &[Self]) -> Term {
        Term::list(chains(all).map(|held| {
            let file = held.file.clone();
            let der = held.der.clone();
            Term::tuple([held.is_own.into(), Term::binary(file), Term::binary(der)])
        }))
    }

    /// Reads `[{IsOwn, File, Der}]`.
    #[must_use]
    pub fn from_term(list: &Term) -> Option<Vec<Self>> {
        let read = |item: &Term| match item.as_tuple()? {
            [is_own, file, der] => Some(Self {
                is_own: is_own.as_bool()?,
                file: String::from_utf8_lossy(file.as_binary()?).into_owned(),
                der: der.as_binary()?.to_vec(),
            }),
            _ => None,
        };
        list.as_list()?.iter().map(read).collect()
    }

    /// Of the node's own certificates and their issuers, the one that ends first. If a CA ends at
    /// the same time it is the CA, because it has to be renewed first. `None` without an own
    /// certificate, or when one is malformed.
    #[must_use]
    pub fn earliest(all: &[Self]) -> Option<Earliest> {
        let each: Option<Vec<_>> = chains(all).map(Self::end).collect();
        each?.into_iter().rev().min_by(|a, b| {
            let is_own = |end: &Earliest| end.authority.is_none();
            (&a.not_after, is_own(a)).cmp(&(&b.not_after, is_own(b)))
        })
    }

    fn end(&self) -> Option<Earliest> {
        let names = Names::of(&self.der)?;
        let mut id = DefaultHasher::new();
        self.der.hash(&mut id);
        Some(Earliest {
            not_after: names.not_after()?.to_owned(),
            authority: (!self.is_own).then(|| names.common_name().to_owned()),
            file: self.file.clone(),
            id: id.finish(),
        })
    }

    /// A CA that was renewed with its key is there twice. The later one keeps the chain valid.
    fn issuer<'a>(&self, all: &'a [Self]) -> Option<&'a Self> {
        let (issuer, subject) = issuer_and_subject(&self.der)?;
        if issuer == subject {
            return None;
        }
        let (wanted, _) = key_ids(&self.der);
        let has_issued = |other: &&Self| {
            issuer_and_subject(&other.der).is_some_and(|(_, name)| name == issuer)
                && wanted
                    .zip(key_ids(&other.der).1)
                    .is_none_or(|(a, b)| a == b)
        };
        let issuers = all.iter().filter(has_issued);
        issuers.max_by_key(|other| other.end().map(|end| end.not_after))
    }
}

/// Each own certificate, followed by its issuers.
fn chains(all: &[Held]) -> impl Iterator<Item = &Held> {
    let own = all.iter().filter(|held| held.is_own);
    own.flat_map(|own| std::iter::successors(Some(own), |held| held.issuer(all)).take(MAX_CHAIN))
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};

    use super::*;

    type Signer = Issuer<'static, KeyPair>;

    /// A certificate that ends when `year` begins. The one called `app` is the node's own.
    fn issue(name: &str, year: i32, by: Option<&Signer>, key: Option<&Signer>) -> (Held, Signer) {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.use_authority_key_identifier_extension = true;
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        let key = key.map_or_else(KeyPair::generate, |signer| {
            KeyPair::from_pem(&signer.key().serialize_pem())
        });
        let key = key.unwrap();
        let signed = by.map_or_else(|| params.self_signed(&key), |by| params.signed_by(&key, by));
        let held = Held {
            is_own: name == "app",
            file: format!("{name}.pem"),
            der: signed.unwrap().der().to_vec(),
        };
        (held, Issuer::new(params, key))
    }

    /// Also checks that the term gives the same result.
    fn earliest(all: &[Held]) -> String {
        let end = Held::earliest(all).unwrap();
        let sent = Held::from_term(&Held::to_term(all)).unwrap();
        assert_eq!(Held::earliest(&sent).as_ref(), Some(&end));
        let name = end.authority.as_deref().unwrap_or("own");
        format!("{name} {}", &end.not_after[..4])
    }

    #[test]
    fn earliest_end_is_found_anywhere_in_the_chain_and_not_beside_it() {
        for (years, expected) in [
            ([2040, 2035, 2030], "own 2030"),
            ([2040, 2030, 2035], "between 2030"),
            ([2030, 2040, 2060], "root 2030"),
            ([2030, 2030, 2030], "root 2030"),
        ] {
            let (root, by) = issue("root", years[0], None, None);
            let (between, by) = issue("between", years[1], Some(&by), None);
            let (own, _) = issue("app", years[2], Some(&by), None);
            let (unrelated, _) = issue("unrelated", 2001, None, None);
            assert_eq!(earliest(&[own, unrelated, root, between]), expected);
        }
    }

    #[test]
    fn ca_of_the_same_name_replaces_the_old_one_only_with_the_same_key() {
        let (old, by) = issue("root", 2030, None, None);
        let (own, _) = issue("app", 2040, Some(&by), None);
        let (other_key, _) = issue("root", 2050, None, None);
        let (same_key, _) = issue("root", 2050, None, Some(&by));
        assert_eq!(
            earliest(&[own.clone(), old.clone(), other_key]),
            "root 2030"
        );
        assert_eq!(earliest(&[own, same_key, old]), "own 2040");
    }

    #[test]
    fn end_is_unknown_without_a_readable_own_certificate() {
        let (root, by) = issue("root", 2030, None, None);
        let (mut own, _) = issue("app", 2040, Some(&by), None);
        own.der.truncate(40);
        assert_eq!(Held::earliest(&[own, root.clone()]), None);
        assert_eq!(Held::earliest(&[root]), None);
    }
}
