//! How a log line or an alarm shows a term of the application.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use trunkline_etf::Term;

/// Tuples are shown to this depth, which limits the recursion.
const DEPTH: u8 = 4;

/// The atoms and tuples of `term` as Elixir writes them, with `_` for all else: `{:session, _}`.
/// Atoms are a part of the program. Any other value may be a secret, such as a token.
#[must_use]
pub fn atoms_only(term: &Term) -> String {
    outline(term, DEPTH)
}

fn outline(term: &Term, depth: u8) -> String {
    match (term.as_atom(), term.as_tuple(), depth.checked_sub(1)) {
        (Some(atom), _, _) => atom.elixir().to_string(),
        (_, Some(items), Some(depth)) => {
            let items = Vec::from_iter(items.iter().map(|item| outline(item, depth)));
            format!("{{{}}}", items.join(", "))
        }
        _ => "_".into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_atoms_and_tuples_are_shown() {
        for (term, shown) in [
            ("leader", ":leader"),
            (r#"<<"hush">>"#, "_"),
            (r#"{'Elixir.Room', {id, <<"hush">>}}"#, "{Room, {:id, _}}"),
            (r#"{7, 1.5, "hush", [a], #{a => b}}"#, "{_, _, _, _, _}"),
            ("{{{{{deep}}}}}", "{{{{_}}}}"),
        ] {
            assert_eq!(atoms_only(&term.parse().unwrap()), shown);
        }
    }
}
