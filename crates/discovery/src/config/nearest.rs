//! Finds the most similar known key.

use strsim::osa_distance;

/// The candidate that is most similar to `word`, if at most a third of its letters differ. Ignores
/// case, `-` and `_`.
pub fn nearest<'a>(word: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let word = fold(word);
    candidates
        .into_iter()
        .map(|candidate| (osa_distance(&word, &fold(candidate)), candidate))
        .filter(|(distance, candidate)| *distance <= candidate.chars().count().div_ceil(3))
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}

fn fold(word: &str) -> String {
    let letters = word.chars().take(128).filter(|c| !matches!(c, '-' | '_'));
    letters.flat_map(char::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn near_and_far() {
        let known = ["tag_name", "token", "network", "polling_interval", "ipv6"];
        for (word, expected) in [
            ("tagname", Some("tag_name")),
            ("tag-nmae", Some("tag_name")),
            ("TOKEN", Some("token")),
            ("tokne", Some("token")),
            ("poll_interval", Some("polling_interval")),
            ("ip6", Some("ipv6")),
            ("colour", None),
            ("", None),
        ] {
            assert_eq!(nearest(word, known), expected, "{word}");
        }
    }
}
