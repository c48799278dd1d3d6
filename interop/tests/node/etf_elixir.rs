//! Our Elixir syntax matches `inspect/2` of a real Elixir, and reads back as the same term.

use trunkline_etf::{Atom, Limits, Term};
use trunkline_interop::otp::Release;
use trunkline_interop::terms::{Beam, Random, plain};

use crate::sample::sample;

/// Terms that are printed on both sides.
const TERMS: usize = 50_000;
/// Terms that Elixir's compiler reads.
const READ: usize = 2_000;
/// Terms in a packet.
const BATCH: usize = 500;

/// Sends terms, and compares Elixir's output with ours for the same bytes. Returns the number of
/// terms.
fn compare(elixir: &mut Beam, terms: &[Term]) {
    let encoded = terms.iter().map(|term| Term::binary(term.to_vec()));
    let question = Term::tuple([Term::atom("inspect"), Term::list(encoded)]);
    let answer = elixir.ask(&question);
    let answers = answer.as_list().unwrap();
    assert_eq!(answers.len(), terms.len());
    for pair in answers {
        let [encoded, text] = pair.as_list().unwrap() else {
            panic!("{pair}")
        };
        let term = Term::decode(&encoded.to_bytes().unwrap(), &Limits::default()).unwrap();
        let ours = term.elixir().charlists_as_lists().to_string();
        assert_eq!(
            comparable(ours),
            comparable(text.to_text().unwrap()),
            "{term}"
        );
    }
}

/// Removes what differs between versions of Elixir. We print what all of them read.
fn comparable(mut text: String) -> String {
    text = text.replace("\\x{FFFE}", "\\uFFFE");

    // Only newer ones write `:a_я` without quotes.
    if text.contains('_') && text.contains(|c| matches!(c, 'Α'..='ӿ')) {
        text.retain(|c| c != '"');
    }

    // Older ones escape fewer invisible characters.
    if Release::default().number() < 28 {
        let is_unescaped = |c: char| c == '\u{a0}' || c >= '\u{300}';
        let escape = |c| match is_unescaped(c) {
            true => format!("\\u{:04X}", u32::from(c)),
            false => c.to_string(),
        };
        return text.chars().map(escape).collect();
    }
    text
}

/// Elixir evaluates our output, with character lists as `~c"…"`. Three things that `inspect/2` prints
/// cannot be read back: the atoms U+0080 to U+009F (in `:"\x80"`, `\x` is a byte), functions whose
/// names need an escape, and a prefix such as U+0600 before a quote, which the fixture allows for.
fn read_back(elixir: &mut Beam, terms: &[Term]) {
    let texts = terms.iter().map(|term| (term, term.elixir().to_string()));
    let unreadable = |text: &str| ["\\x8", "\\x9", "&"].iter().any(|part| text.contains(part));
    let readable = texts.filter(|(_, text)| !unreadable(text));
    let pairs =
        readable.map(|(term, text)| Term::list([Term::binary(term.to_vec()), Term::from(&*text)]));
    let answer = elixir.ask(&Term::tuple([Term::atom("eval"), Term::list(pairs)]));
    assert!(answer.is_atom("ok"), "{}", answer.elixir());
}

#[test]
fn terms_print_as_inspect_prints_them() {
    let (mut random, mut elixir) = (Random::from_environment(), Beam::elixir("inspect_port.exs"));
    for _ in 0..sample(TERMS) / BATCH {
        let terms: Vec<_> = (0..BATCH).map(|_| plain(&random.term(4))).collect();
        compare(&mut elixir, &terms);
    }
}

#[test]
fn printed_terms_read_back_in_elixir() {
    let (mut random, mut elixir) = (Random::from_environment(), Beam::elixir("inspect_port.exs"));
    for _ in 0..READ / BATCH {
        let terms: Vec<_> = (0..BATCH).map(|_| plain(&random.term(3))).collect();
        read_back(&mut elixir, &terms);
    }
}

/// We print these as `inspect/2` does, although Elixir can't read the first and the last.
#[test]
fn prefix_before_a_quote_prints_as_inspect_prints_it() {
    let terms = ["\u{600}", "a\u{600}b", "\u{600}\""].map(Term::from);
    let mut elixir = Beam::elixir("inspect_port.exs");
    compare(&mut elixir, &terms);
    read_back(&mut elixir, &terms);
}

/// Covers every string of up to three significant characters, every operator, and some words.
#[test]
fn atoms_print_as_inspect_prints_them() {
    let letters = [
        "a", "A", "1", "_", "@", "?", "!", ".", "é", "É", "я", "ª", "#", "{", "\"", " ",
    ];
    let signs = [
        "!", "@", ".", "^", "+", "-", "*", "/", "<", ">", "=", "~", "&", "|", "\\", "%", "{", "}",
        ":",
    ];
    let mut texts: Vec<String> = [
        "",
        "nil",
        "true",
        "false",
        "and",
        "or",
        "not",
        "in",
        "when",
        "fn",
        "do",
        "end",
        "else",
        "rescue",
        "catch",
        "after",
        "xor",
        "not in",
        "Elixir",
        "Elixir.",
        "Elixir.Foo",
        "Elixir.Elixir",
        "Elixir.Elixir.Foo",
        "Elixir.foo",
        "Elixir.Foo.Bar",
        "Elixir.Foo.bar",
        "Elixir.Foo.",
        "Elixir.É",
        "Elixir.Foo_1",
        "Elixir.Foo?",
        "Elixirs",
        "__struct__",
        "..//",
        "...",
        "<<>>",
        "app@10.0.0.1",
        "app@fdaa:0:1::2",
        "\0",
        "\u{80}",
        "\u{fffe}",
        "日本",
        "ａ",
        "😀",
        "ŉ",
        "ſ",
        "ά",
    ]
    .map(String::from)
    .into();
    for alphabet in [&letters[..], &signs[..]] {
        for one in alphabet {
            texts.push((*one).to_owned());
            for two in alphabet {
                texts.push(format!("{one}{two}"));
                texts.extend(alphabet.iter().map(|three| format!("{one}{two}{three}")));
            }
        }
    }
    let mut elixir = Beam::elixir("inspect_port.exs");
    let atoms: Vec<Atom> = texts.iter().map(|text| Atom::new(text).unwrap()).collect();
    for some in atoms.chunks(BATCH) {
        // Alone, as a key of a list and of a map, and as a function.
        let terms = some.iter().flat_map(|atom| {
            let alone = Term::from(atom);
            let pair = Term::tuple([alone.clone(), Term::from(1)]);
            let function = trunkline_etf::Export {
                module: atom.clone(),
                function: atom.clone(),
                arity: 1,
            };
            let map = Term::map([(alone.clone(), 1)]);
            [alone, Term::list([pair]), map, function.into()]
        });
        let terms: Vec<_> = terms.collect();
        compare(&mut elixir, &terms);
    }
    let readable: Vec<_> = atoms.iter().map(Term::from).collect();
    read_back(&mut elixir, &readable);
}

#[test]
fn strings_and_numbers_print_as_inspect_prints_them() {
    let mut terms = Vec::new();
    for c in (0..0x300).chain([
        0x200b, 0x2028, 0x202e, 0x2065, 0xfeff, 0xd7ff, 0xe000, 0xfffd, 0xfffe, 0xffff, 0x1_0000,
        0x1_fffe, 0x10_ffff,
    ]) {
        let text: String = char::from_u32(c).unwrap().into();
        terms.push(Term::from(&*text));
        terms.push(Term::from(&*format!("#{{{text}#")));
        if let Ok(byte) = u8::try_from(c) {
            terms.push(Term::binary(vec![byte]));
            terms.push(Term::list([byte, b'a']));
        }
    }
    let floats = [
        0.0,
        -0.0,
        1.0,
        -1.0,
        0.1,
        1000.0,
        1e5,
        123_456.0,
        1e15,
        1e16,
        1e22,
        1e-5,
        0.0001,
        0.00015,
        5e-324,
        1.5e300,
        9_007_199_254_740_992.0,
        9_007_199_254_740_994.0,
        9_999_999_999_999_998.0,
        123_456_789.123,
        f64::MAX,
        f64::MIN_POSITIVE,
    ];
    terms.extend(floats.into_iter().filter_map(Term::float));
    let mut elixir = Beam::elixir("inspect_port.exs");
    compare(&mut elixir, &terms);
    read_back(&mut elixir, &terms);
}
