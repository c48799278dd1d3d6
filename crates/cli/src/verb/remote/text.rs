//! Prepares the shell's output: of all escape sequences only colours reach the terminal.

use trunkline_proto::control_chars::is_control;

/// `text` with other control characters escaped, and with its colours if they are wanted.
pub(super) fn for_terminal(text: &str, colours: bool) -> String {
    let mut out = String::with_capacity(text.len());
    for (colour, plain) in pieces(&text.replace("\r\n", "\n")) {
        if colours {
            out.push_str(colour);
        }
        for c in plain.chars() {
            if is_control(c) && !matches!(c, '\n' | '\t') {
                out.extend(c.escape_debug());
            } else {
                out.push(c);
            }
        }
    }
    out
}

pub(super) fn without_colours(text: &str) -> String {
    pieces(text).map(|(_, plain)| plain).collect()
}

/// Cuts before each ESC. A piece is a colour (`ESC [ digits m`), which may be missing, and the text
/// after it.
fn pieces(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let ends = text
        .match_indices('\x1b')
        .map(|(at, _)| at)
        .chain([text.len()]);
    ends.scan(0, |start, end| {
        let piece = &text[std::mem::replace(start, end)..end];
        let plain = piece.strip_prefix("\x1b[").and_then(|rest| {
            rest.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';')
                .strip_prefix('m')
        });
        Some(piece.split_at(piece.len() - plain.unwrap_or(piece).len()))
    })
}

/// The name and version in a shell's banner. The rest of a banner names keys that work differently
/// here.
pub(super) fn banner(text: &str) -> Option<&str> {
    let (name, _) = match text {
        _ if text.starts_with("Interactive Elixir (") => text.split_once(" - press Ctrl+C")?,
        _ if text.starts_with("Eshell V") => text.split_once(['(', '\n'])?,
        _ => return None,
    };
    Some(name.trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_colours_reach_the_terminal() {
        let text = "\x1b[1;31mä\x1b]0;title\x07\x1b[2J\r\n\x1b";
        let escaped = "ä\\u{1b}]0;title\\u{7}\\u{1b}[2J\n\\u{1b}";
        assert_eq!(for_terminal(text, false), escaped);
        assert_eq!(for_terminal(text, true), format!("\x1b[1;31m{escaped}"));
    }
}
