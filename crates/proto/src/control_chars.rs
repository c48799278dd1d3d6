//! Keeps text from outside from forging a log line, steering a terminal or reversing what follows
//! it.

use alloc::string::String;

/// Like [`char::is_control`], and also true for Unicode's `Bidi_Control` (UAX #9, section 2) and
/// for the separators of lines and paragraphs.
pub fn is_control(c: char) -> bool {
    c.is_control()
        || matches!(
            c,
            '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
        )
}

/// `text` with each such character written as `\n` or `\u{202e}`.
pub fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match is_control(c) {
            true => out.extend(c.escape_default()),
            false => out.push(c),
        }
    }
    out
}
