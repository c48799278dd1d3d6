//! Follows links to the next page.

use reqwest::Url;

use super::origin;
use crate::DiscoverError;
use crate::clip::clip;

/// The URL of the next page, if it has the same origin as `current`: a token must not go elsewhere.
/// `link` may be relative.
pub(crate) fn same_origin(current: &Url, link: &str) -> Result<Url, DiscoverError> {
    let from = origin(current);
    let mut next = current.join(link).map_err(|error| DiscoverError::BadBody {
        from: from.clone(),
        why: format!("the link to the next page is not an address: {error}"),
    })?;
    // The fragment is not sent, so URLs that only differ in it are the same page.
    next.set_fragment(None);
    if next.origin() == current.origin() {
        Ok(next)
    } else {
        Err(DiscoverError::OtherOrigin {
            from,
            next: clip(&origin(&next)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origins() {
        let here: Url = "https://api.example/v2/droplets?page=1".parse().unwrap();
        for link in [
            "https://api.example/v2/droplets?page=2",
            "/v2/droplets?page=2",
            "?page=2",
        ] {
            assert_eq!(same_origin(&here, link).unwrap().query(), Some("page=2"));
        }
        for link in [
            "http://api.example/x",
            "https://evil.example/x",
            "https://api.example:444/x",
            "//evil.example/x",
        ] {
            let error = same_origin(&here, link).unwrap_err();
            assert!(
                matches!(error, DiscoverError::OtherOrigin { .. }),
                "{link}: {error}"
            );
        }
    }
}
