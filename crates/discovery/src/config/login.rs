//! Hides users and passwords in addresses.

/// A text for an error or a log, in which `scheme://USER:PASSWORD@HOST` has no user and password. A
/// password may have any character, so everything up to the last `@` of a quoted text or word is
/// hidden.
pub(crate) fn without_login(text: &str) -> String {
    let mut parts = text.split("://");
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let end = part.find(['"', '\'', ' ']).unwrap_or(part.len());
        let (address, rest) = part.split_at(end);
        let host = match address.rsplit_once('@') {
            Some((_, host)) => format!("(hidden)@{host}"),
            None => address.to_owned(),
        };
        out.extend(["://", &host, rest]);
    }
    out.split_inclusive(['"', '\'', ' '])
        .map(without_bare_login)
        .collect()
}

/// A proxy may be written `USER:PASSWORD@HOST`. The name of a node has no colon before its `@`.
fn without_bare_login(word: &str) -> String {
    let has_password =
        |login: &str| !login.contains("://") && login.find(':').is_some_and(|at| at > 0);
    match word.rsplit_once('@') {
        Some((login, host)) if has_password(login) => format!("(hidden)@{host}"),
        _ => word.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_lose_user_and_password() {
        for (text, shown) in [
            ("http://me:s/cr@t@h:1/p", "http://(hidden)@h:1/p"),
            (
                r#"["http://a:b@one", "https://two", "app@10.0.0.5"]"#,
                r#"["http://(hidden)@one", "https://two", "app@10.0.0.5"]"#,
            ),
            ("app@10.0.0.5", "app@10.0.0.5"),
            (r#"["me:hush@proxy:3128"]"#, r#"["(hidden)@proxy:3128"]"#),
            ("\":app@fdaa::2\"", "\":app@fdaa::2\""),
            ("", ""),
        ] {
            assert_eq!(without_login(text), shown);
        }
    }
}
