use serde_json::Value;

use super::*;

/// Datagrams that libcluster sent on OTP 25, 27 and 29.
const RECORDED: [&str; 3] = [
    include_str!("../../../../tests/fixtures/gossip/otp25.jsonl"),
    include_str!("../../../../tests/fixtures/gossip/otp27.jsonl"),
    include_str!("../../../../tests/fixtures/gossip/otp29.jsonl"),
];

const LIBCLUSTER: Format = Format::Libcluster;
const AUTHENTICATED: Format = Format::Authenticated;

fn packets(format: Format, secret: Option<&str>) -> Packets {
    let secret = secret.map(SecretText::new);
    Packets { format, secret }
}

fn unhex(value: &Value) -> Vec<u8> {
    let digits = value.as_str().unwrap().as_bytes().chunks(2);
    let byte = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap();
    digits.map(byte).collect()
}

fn recorded() -> impl Iterator<Item = Value> {
    let lines = RECORDED.iter().flat_map(|file| file.lines());
    lines.map(|line| serde_json::from_str(line).unwrap())
}

fn name(text: &str) -> NodeName {
    text.parse().unwrap()
}

fn extra(time: u64) -> Extra {
    let peers = vec!["10.0.0.7:45892".parse().unwrap()];
    Extra { time, peers }
}

#[test]
fn libclusters_packets_are_read_and_written_byte_for_byte() {
    let mut written = 0;
    for record in recorded() {
        let node = name(record["node"].as_str().unwrap());
        let clear = unhex(&record["plain_hex"]);
        let heartbeat = Heartbeat {
            node: node.clone(),
            extra: None,
        };
        let open = packets(LIBCLUSTER, None);
        assert_eq!(open.read(&clear), Ok(heartbeat.clone()), "{record}");

        let is_newest_form = libcluster::write(&node) == clear;
        for encrypted in record["encrypted"].as_array().unwrap() {
            let secret = encrypted["secret"].as_str().unwrap();
            let vector: Random = unhex(&encrypted["iv_hex"]).try_into().unwrap();
            let packet = unhex(&encrypted["packet_hex"]);
            let closed = packets(LIBCLUSTER, Some(secret));
            assert_eq!(closed.read(&packet), Ok(heartbeat.clone()), "{record}");
            let text = SecretText::new(secret);
            assert_eq!(libcluster::encrypt(&text, vector, &clear), packet);
            if is_newest_form {
                assert_eq!(closed.write(&node, &extra(1), vector), packet);
                written += 1;
            }
        }

        // OTP 25 writes atoms in their older form, which every release reads.
        let is_old = record["otp"] == "25" || record["ttb_opts"] == "minor1";
        assert!(is_newest_form || is_old, "{record}");
    }

    assert!(written >= 36, "{written}");
}

#[test]
fn authenticated_packets_come_back_whole() {
    for text in ["app@10.0.0.5", "nœud@fdaa::1", "a@b"] {
        let packets = packets(AUTHENTICATED, Some("sesame"));
        let packet = packets.write(&name(text), &extra(u64::MAX), [7; 16]);
        let expected = Heartbeat {
            node: name(text),
            extra: Some(extra(u64::MAX)),
        };
        assert_eq!(packets.read(&packet), Ok(expected));
        assert!(packet.starts_with(b"TLG1\x07\x07"));
    }
}

/// Made with Python's `cryptography` from the description in crates/discovery/GOSSIP.md.
#[test]
fn documented_example_is_read() {
    let packet = unhex(&Value::from(DOCUMENTED));
    let heartbeat = packets(AUTHENTICATED, Some("somepassword")).read(&packet);
    let heartbeat = heartbeat.unwrap();
    assert_eq!(heartbeat.node, name("app@10.0.0.5"));
    assert_eq!(heartbeat.extra.unwrap(), extra(1_800_000_000_000));
}

const DOCUMENTED: &str = "544c4731000102030405060708090a0b0c0d0e0f13ee8cab22204bcedcb392bd47291e7a8d9d590ffef142837a2bad7940555ab9d3ab7acb6fbedb43b0a605f63518ae1ff3916f16682214c7eb18b8f7cf43eb184ff4eee6fcc60d2057c6f44b6556e9354b62599f9f034698e748cb7b";

#[test]
fn fleet_changes_over_host_by_host() {
    let (old, new) = (
        packets(LIBCLUSTER, Some("sesame")),
        packets(AUTHENTICATED, Some("sesame")),
    );
    let node = name("app@10.0.0.5");
    let from_old = old.write(&node, &extra(1), [1; 16]);
    let from_new = new.write(&node, &extra(1), [1; 16]);
    assert_eq!(old.read(&from_new).unwrap().node, node);
    assert_eq!(new.read(&from_old), Err(Refusal::Libcluster));
}

#[test]
fn cut_and_changed_packets_are_refused() {
    let node = name("app@10.0.0.5");
    for (format, secret) in [
        (LIBCLUSTER, None),
        (LIBCLUSTER, Some("sesame")),
        (AUTHENTICATED, Some("sesame")),
    ] {
        let packets = packets(format, secret);
        let packet = packets.write(&node, &extra(1), [9; 16]);
        for end in 0..packet.len() {
            assert!(packets.read(&packet[..end]).is_err(), "{format:?} {end}");
        }
        for at in 0..packet.len() {
            let mut changed = packet.clone();
            changed[at] ^= 1;
            // CBC proves nothing: some changes only give another name.
            let read = packets.read(&changed);
            assert!(read.is_err() || format == LIBCLUSTER, "{at}: {read:?}");
        }
        let longer = [&packet[..], &[0]].concat();
        assert!(packets.read(&longer).is_err(), "{format:?}");
    }
}

#[test]
fn other_secrets_are_refused_with_their_reason() {
    let node = name("app@10.0.0.5");
    let clear = packets(LIBCLUSTER, None);
    for format in [LIBCLUSTER, AUTHENTICATED] {
        let (ours, theirs) = (packets(format, Some("a")), packets(format, Some("b")));
        // A wrong key gives a valid padding for one vector in 256, and then garbage.
        for n in 0..=u8::MAX {
            let packet = theirs.write(&node, &extra(1), [n; 16]);
            assert_eq!(ours.read(&packet), Err(Refusal::Unreadable));
            assert_eq!(clear.read(&packet), Err(Refusal::Unreadable));
        }
        let packet = clear.write(&node, &extra(1), [0; 16]);
        assert_eq!(ours.read(&packet), Err(Refusal::Clear));
    }
}

#[test]
fn odd_terms_and_names_are_refused() {
    let packets = packets(LIBCLUSTER, None);
    let read = |term: &Term| {
        let mut packet = b"heartbeat::".to_vec();
        term.encode(&mut packet);
        packets.read(&packet).map(|heartbeat| heartbeat.node)
    };
    let named = |text: &str| {
        let text = trunkline_etf::Atom::new(text).unwrap();
        read(&Term::map([(trunkline_etf::atom!("node"), text)]))
    };

    assert_eq!(named("app@FDAA:0::1"), Ok(name("app@fdaa::1")));
    assert_eq!(named("nonode@nohost"), Err(Refusal::Nameless));
    for text in [
        "",
        "@",
        "a@",
        "@h",
        "app",
        "a b@h",
        "a@h\n",
        "a@h'",
        "a\0@h",
        "a@@h",
        "a@h/x",
        "a@h\u{202e}",
    ] {
        assert_eq!(named(text), Err(Refusal::BadName), "{text:?}");
    }
    let long = "x".repeat(254);
    assert_eq!(named(&format!("{long}@")), Err(Refusal::BadName));

    for term in [
        Term::from(1),
        Term::atom("node"),
        Term::map([(trunkline_etf::atom!("node"), "app@h")]),
        Term::map([(trunkline_etf::atom!("nodes"), Term::atom("app@h"))]),
        (0..100).fold(Term::from(1), |inner, _| Term::list([inner])),
    ] {
        assert_eq!(read(&term), Err(Refusal::Unreadable), "{term}");
    }
}

proptest::proptest! {
    #[test]
    fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
        for (format, secret) in [(LIBCLUSTER, None), (LIBCLUSTER, Some("s")), (AUTHENTICATED, Some("s"))] {
            let packets = packets(format, secret);
            for start in [&b""[..], b"heartbeat::", b"heartbeat::\x83", b"TLG1"] {
                proptest::prop_assert!(packets.read(&[start, &bytes].concat()).is_err());
            }
        }
    }
}
