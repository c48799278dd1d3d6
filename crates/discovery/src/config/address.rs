//! Hides what may be secret in addresses: users, passwords and queries.

/// A text for an error or a log, in which `scheme://USER:PASSWORD@HOST?QUERY` has no user, password
/// and query. These may have any character, so an address reaches to the end of its quotes.
pub(crate) fn without_secrets(mut text: &str) -> String {
    let mut out = String::new();
    while let Some(first) = text.chars().next() {
        let is_quoted = QUOTES.contains(&first);
        if is_quoted || first == ' ' {
            out.push(first);
            text = text.strip_prefix(first).unwrap_or_default();
        }
        let end = match is_quoted {
            true => closing(text, first),
            false => text.find(|c| c == ' ' || QUOTES.contains(&c)),
        };
        let (piece, rest) = text.split_at(end.unwrap_or(text.len()));
        out.push_str(&address(piece));

        let after_quote = rest.strip_prefix(first).filter(|_| is_quoted);
        out.extend(after_quote.map(|_| first));
        text = after_quote.unwrap_or(rest);
    }
    out
}

/// The place of the quote that ends a string. Only `"` can be escaped.
fn closing(text: &str, quote: char) -> Option<usize> {
    let mut chars = text.char_indices();
    while let Some((at, next)) = chars.next() {
        if next == quote {
            return Some(at);
        } else if next == '\\' && quote == '"' {
            chars.next();
        }
    }
    None
}

fn address(text: &str) -> String {
    let scheme = text.find("://").map(|at| at + "://".len());
    let scheme = scheme.filter(|end| !text[..*end].contains(['?', '@']));
    let (scheme, rest) = text.split_at(scheme.unwrap_or(0));

    // A proxy may be written `USER:PASSWORD@HOST`. The name of a node has no colon before its `@`.
    let is_url = !scheme.is_empty();
    let has_password = |login: &str| login.find(':').is_some_and(|at| at > 0);
    let login = rest.rsplit_once('@');
    let (login, place) = match login.filter(|(login, _)| is_url || has_password(login)) {
        // The `@` may be in the query, or the `?` in the password.
        Some((login, _)) if login.contains('?') => return format!("{scheme}{HIDDEN}"),
        Some((_, place)) => (format!("{HIDDEN}@"), place),
        None => (String::new(), rest),
    };

    match place.split_once('?') {
        Some((path, query)) if is_url || query.contains('=') => {
            format!("{scheme}{login}{path}?{HIDDEN}")
        }
        _ => format!("{scheme}{login}{place}"),
    }
}

const QUOTES: [char; 2] = ['"', '\''];

const HIDDEN: &str = "(hidden)";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_lose_user_password_and_query() {
        for (text, shown) in [
            ("http://me:s/cr@t@h:1/p", "http://(hidden)@h:1/p"),
            (
                r#"["http://a:b@one", "https://two", "app@10.0.0.5"]"#,
                r#"["http://(hidden)@one", "https://two", "app@10.0.0.5"]"#,
            ),
            ("app@10.0.0.5", "app@10.0.0.5"),
            (r#"["me:hush@proxy:3128"]"#, r#"["(hidden)@proxy:3128"]"#),
            ("\":app@fdaa::2\"", "\":app@fdaa::2\""),
            ("https://h/p?token=hush", "https://h/p?(hidden)"),
            ("http://me:hush@h?hush", "http://(hidden)@h?(hidden)"),
            ("http://h?user=a@b&token=hush", "http://(hidden)"),
            ("http://me:hu?sh@h", "http://(hidden)"),
            ("h:8500?next=http://hush", "h:8500?(hidden)"),
            (
                r#"["http://h?a=\"b hush", 'http://a:b hush@h', "a?"]"#,
                r#"["http://h?(hidden)", 'http://(hidden)@h', "a?"]"#,
            ),
            ("\"http://h?hush…", "\"http://h?(hidden)"),
            ("", ""),
        ] {
            assert_eq!(without_secrets(text), shown);
        }
    }
}
