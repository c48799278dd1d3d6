//! Finds weaknesses of a cookie: it can be guessed, or differs on the next host.

use std::fmt;

use trunkline_proto::Cookie;

/// OTP's own cookies have 20 capital letters, or 94 bits. An attacker can record a handshake and
/// test guesses against its digest offline.
const MIN_CHARS: usize = 20;
/// Of 100,000 cookies with 20 random letters, one has fewer different letters.
const MIN_VARIETY: usize = 8;

/// Cookies from documentation and images, which an attacker tries first.
const WELL_KNOWN: [&str; 16] = [
    "nocookie",
    "cookie",
    "secret",
    "monster",
    "changeme",
    "change-me",
    "change_me",
    "password",
    "erlang",
    "elixir",
    "rabbit",
    "test",
    "mycookie",
    "my-app-cookie",
    "some-secret-value",
    "my-secret-cookie",
];

/// The byte order marks of UTF-8 and both kinds of UTF-16.
const MARKS: [&[u8]; 3] = [b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"];

/// The start of a line in an environment file.
const VARIABLE: &[u8] = b"RELEASE_COOKIE=";

/// A weakness of a cookie.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Weakness {
    /// The variable ends with a newline, which is part of the secret.
    TrailingNewline,
    /// The file begins with a byte order mark.
    ByteOrderMark,
    /// The file has text after its first line.
    SecondLine,
    /// It begins with `RELEASE_COOKIE=`, because its file is an environment file.
    VariableName,
    /// It is in quotes, which are part of the secret.
    Quotes,
    /// It contains a carriage return, which is part of the secret.
    CarriageReturn,
    /// It contains a tab, which OTP refuses in a file.
    Tab,
    /// It begins or ends with a space, which is part of the secret.
    Blank,
    /// It contains other characters than printable ASCII, which OTP refuses in a file.
    NonAscii,
    /// It is in public documentation.
    WellKnown,
    /// Fewer than 20 characters.
    Short,
    /// Fewer than 8 different characters.
    LowVariety,
    /// `erl -setcookie` reads it as a flag.
    LeadingDash,
    /// `erl -setcookie` reads it as a flag of the emulator.
    LeadingPlus,
    /// Other users can read the file (for a release's file: write it), and the BEAM refuses it.
    FileMode {
        /// The permission bits.
        mode: u32,
    },
}

/// The weaknesses of a secret, the worst first. `has_more` says that its file has further lines.
pub(super) fn of(secret: &[u8], has_more: bool) -> Vec<Weakness> {
    let line = secret.trim_ascii_end();
    let blank = secret.starts_with(b" ") || secret[line.len()..].contains(&b' ');
    let mark = MARKS.iter().any(|mark| secret.starts_with(mark));
    let more = has_more || line.contains(&b'\n');
    let quotes = line.len() > 1 && line.first() == line.last() && b"'\"".contains(&line[0]);
    let odd = |byte: &u8| !(byte.is_ascii_graphic() || byte.is_ascii_whitespace());

    let core = core(secret);
    // In UTF-16 each ASCII letter has a zero beside it.
    let length = core.iter().filter(|byte| **byte != 0).count();
    let mut distinct = [false; 256];
    core.iter()
        .for_each(|byte| distinct[usize::from(*byte)] = true);
    let variety = distinct.iter().filter(|seen| **seen).count();

    let weaknesses = [
        (secret.ends_with(b"\n"), Weakness::TrailingNewline),
        (mark, Weakness::ByteOrderMark),
        // In UTF-16 half of a line end looks like another line.
        (more && !mark, Weakness::SecondLine),
        (secret.starts_with(VARIABLE), Weakness::VariableName),
        (quotes, Weakness::Quotes),
        (secret.contains(&b'\r'), Weakness::CarriageReturn),
        (secret.contains(&b'\t'), Weakness::Tab),
        (blank, Weakness::Blank),
        (!mark && secret.iter().any(odd), Weakness::NonAscii),
        (is_well_known(core), Weakness::WellKnown),
        (length < MIN_CHARS, Weakness::Short),
        (variety < MIN_VARIETY, Weakness::LowVariety),
        (secret.starts_with(b"-"), Weakness::LeadingDash),
        (secret.starts_with(b"+"), Weakness::LeadingPlus),
    ];
    let found = weaknesses.into_iter().filter(|(is_there, _)| *is_there);
    found.map(|(_, weakness)| weakness).collect()
}

/// The part that an attacker has to guess. Quotes and similar additions are quickly tried.
fn core(secret: &[u8]) -> &[u8] {
    let text = secret.strip_prefix(VARIABLE).unwrap_or(secret).trim_ascii();
    match text {
        [b'"' | b'\'', inner @ .., b'"' | b'\''] => inner,
        _ => text,
    }
}

fn is_well_known(text: &[u8]) -> bool {
    WELL_KNOWN
        .iter()
        .any(|known| text.eq_ignore_ascii_case(known.as_bytes()))
}

impl Weakness {
    /// The weaknesses of this cookie, wherever it is stored; the worst first.
    pub fn of(secret_cookie: &Cookie) -> Vec<Self> {
        of(secret_cookie.expose(), false)
    }

    /// The stable code, as in `cookie check --json`.
    pub const fn code(self) -> &'static str {
        match self {
            Self::TrailingNewline => "trailing_newline",
            Self::ByteOrderMark => "byte_order_mark",
            Self::SecondLine => "second_line",
            Self::VariableName => "variable_name",
            Self::Quotes => "quotes",
            Self::CarriageReturn => "carriage_return",
            Self::Tab => "tab",
            Self::Blank => "blank",
            Self::NonAscii => "non_ascii",
            Self::WellKnown => "well_known",
            Self::Short => "short",
            Self::LowVariety => "low_variety",
            Self::LeadingDash => "leading_dash",
            Self::LeadingPlus => "leading_plus",
            Self::FileMode { .. } => "file_mode",
        }
    }

    /// What to do about it, as one clause in the imperative.
    pub const fn cure(self) -> &'static str {
        match self {
            Self::TrailingNewline => "set it without one: printf %s, not echo",
            Self::ByteOrderMark => "save the file as UTF-8 without a byte order mark",
            Self::SecondLine => "leave only the line with the cookie",
            Self::VariableName => "name a file that holds the cookie alone",
            Self::Quotes => "write it without them: docker run --env-file keeps quotes",
            Self::CarriageReturn => "save it with the line ends of Unix, not of Windows",
            Self::Tab | Self::Blank => "take it out, on every host alike",
            Self::NonAscii
            | Self::WellKnown
            | Self::Short
            | Self::LowVariety
            | Self::LeadingDash
            | Self::LeadingPlus => "make a new one: trunkline cookie generate",
            Self::FileMode { .. } => "chmod 400 the file",
        }
    }

    /// Whether an attacker can find the cookie by trying. Nothing that is computed from such a
    /// cookie may be published.
    pub const fn is_guessable(self) -> bool {
        matches!(self, Self::WellKnown | Self::Short | Self::LowVariety)
    }
}

impl fmt::Display for Weakness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TrailingNewline => {
                f.write_str("it ends with a newline, which the BEAM takes as part of it")
            }
            Self::ByteOrderMark => {
                f.write_str("it begins with a byte order mark, which OTP refuses in a file")
            }
            Self::SecondLine => f.write_str("it has a second line, which OTP refuses in a file"),
            Self::VariableName => {
                f.write_str("it begins with RELEASE_COOKIE=, as a line in a file of variables")
            }
            Self::Quotes => f.write_str("it is in quotes, which the BEAM takes as part of it"),
            Self::CarriageReturn => {
                f.write_str("it has a carriage return, which the BEAM takes as part of it")
            }
            Self::Tab => f.write_str("it has a tab, which OTP refuses in a file"),
            Self::Blank => {
                f.write_str("it begins or ends with a blank, which the BEAM takes as part of it")
            }
            Self::NonAscii => f.write_str(
                "it has characters other than ASCII, which OTP refuses in a file and reads by the locale elsewhere",
            ),
            Self::WellKnown => f.write_str("it is one that everybody tries first"),
            Self::Short => write!(f, "it has fewer than {MIN_CHARS} characters"),
            Self::LowVariety => write!(f, "it has fewer than {MIN_VARIETY} different characters"),
            Self::LeadingDash => f.write_str("it begins with -, which erl takes for a flag"),
            Self::LeadingPlus => f.write_str("it begins with +, which erl takes for a flag"),
            Self::FileMode { mode } => {
                let verb = if mode & 0o022 == 0 { "read" } else { "write" };
                write!(f, "its file has mode {mode:04o}, others can {verb} it")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "QWERTZUIOPASDFGHJKLY";

    fn codes(secret: impl Into<Vec<u8>>) -> Vec<&'static str> {
        let weaknesses = Weakness::of(&Cookie::new(secret).unwrap());
        weaknesses.into_iter().map(Weakness::code).collect()
    }

    #[test]
    fn guessable_cookies_are_named() {
        assert_eq!(codes(GOOD), [""; 0]);
        assert_eq!(codes("Secret"), ["well_known", "short", "low_variety"]);
        assert_eq!(codes("ab".repeat(20)), ["low_variety"]);
        let weak = ["well_known", "short", "low_variety"];
        assert_eq!(codes("RELEASE_COOKIE='monster'")[1..], weak);
    }

    #[test]
    fn what_makes_equal_cookies_differ_is_named() {
        let with = |before: &str, after: &str| codes(format!("{before}{GOOD}{after}"));
        assert_eq!(with("", "\n"), ["trailing_newline"]);
        assert_eq!(with("", "\r\n"), ["trailing_newline", "carriage_return"]);
        assert_eq!(with("\"", "\""), ["quotes"]);
        assert_eq!(with("'", "'\n"), ["trailing_newline", "quotes"]);
        assert_eq!(with("", "'"), [""; 0]);
        assert_eq!(with("", " "), ["blank"]);
        assert_eq!(with(" ", ""), ["blank"]);
        assert_eq!(with("a b", ""), [""; 0]);
        assert_eq!(with("RELEASE_COOKIE=", ""), ["variable_name"]);
        assert_eq!(with("\t", ""), ["tab"]);
        assert_eq!(with("", "\r"), ["carriage_return"]);
        assert_eq!(with("", "\nmore"), ["second_line"]);
        assert_eq!(with("\u{feff}", ""), ["byte_order_mark"]);
        assert_eq!(with("ä", ""), ["non_ascii"]);
        assert_eq!(with("‘", "’"), ["non_ascii"]);
        assert_eq!(with("+", ""), ["leading_plus"]);
        assert_eq!(with("-", ""), ["leading_dash"]);
        let utf_16 = GOOD.encode_utf16().flat_map(u16::to_le_bytes);
        let utf_16: Vec<_> = [0xff, 0xfe].into_iter().chain(utf_16).collect();
        assert_eq!(codes(utf_16), ["byte_order_mark"]);
    }
}
