//! A file that an editor of Windows has saved gives the clean file's result.

use std::fs;

use trunkline_discovery::config::Secret;
use trunkline_discovery::http::{Client, Identity, Options};
use trunkline_discovery::text::{NotText, decode, decode_pem};

/// With a byte order mark, as UTF-8 and as both kinds of UTF-16.
fn marked(text: &str) -> [Vec<u8>; 3] {
    let text = format!("\u{feff}{text}");
    let utf16 = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect();
    [
        text.clone().into(),
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
    ]
}

#[test]
fn mark_is_no_part_of_a_secret_in_a_file_and_stays_in_a_written_one() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("secret");
    let read = |secret: Secret| {
        secret
            .passphrase(&crate::support::cx().env, "here", "secret")
            .unwrap()
    };
    for bytes in marked("pässword\r\n") {
        fs::write(&path, bytes).unwrap();
        assert_eq!(read(Secret::File(path.clone())).expose(), "pässword");
    }
    let written = toml::Value::from("\u{feff}pässword").try_into().unwrap();
    assert_eq!(read(written).expose(), "\u{feff}pässword");
}

#[test]
fn certificates_and_keys_may_have_a_mark_or_a_comment_in_latin_1() {
    let own = rcgen::generate_simple_self_signed(["me".to_owned()]).unwrap();
    let [certificate, key] = [own.cert.pem(), own.signing_key.serialize_pem()];
    for (certificate, key) in marked(&certificate).iter().zip(marked(&key)) {
        Identity::from_pem(certificate, &key).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), certificate).unwrap();
        let options = Options {
            ca_file: Some(file.path().into()),
            ..Options::default()
        };
        Client::new(options).unwrap();
    }
    let commented = [b"# M\xfcller\n", certificate.as_bytes()].concat();
    assert!(decode_pem(&commented).ends_with(&certificate));
    Identity::from_pem(&commented, key.as_bytes()).unwrap();
}

#[test]
fn other_encoding_is_refused_with_its_line() {
    assert_eq!(decode(b"a\nb\nM\xfcller"), Err(NotText { line: 3 }));
    assert_eq!(decode(b"\xff\xfea\0\n\0b"), Err(NotText { line: 2 }));
    assert_eq!(decode("\u{fffd}".as_bytes()).unwrap(), "\u{fffd}");
}
