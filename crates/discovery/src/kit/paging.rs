//! The limits for a list of several pages. If one page fails, the listing fails, because a part of
//! the list is not an answer.

use std::collections::BTreeSet;
use std::time::Duration;

use reqwest::Url;

use crate::{DiscoverError, http};

/// The time limit for all pages together.
pub(crate) const LISTING: Duration = Duration::from_secs(60);

/// A server that sends more may never stop.
const MAX_PAGES: usize = 1_000;
const MAX_ENTRIES: usize = 100_000;

/// Stops a listing that does not end.
pub(crate) struct Pages {
    from: String,
    pages: usize,
    entries: usize,
    seen: BTreeSet<String>,
}

impl Pages {
    /// `from` names the server in errors.
    pub(crate) fn new(from: impl Into<String>) -> Self {
        Self {
            from: from.into(),
            pages: 0,
            entries: 0,
            seen: BTreeSet::new(),
        }
    }

    /// Adds a page and its number of `entries`, and returns the cursor of the next page: a token, a
    /// number or an address. The last page has none, or an empty one.
    pub(crate) fn next<C: ToString>(
        &mut self,
        entries: usize,
        cursor: Option<C>,
    ) -> Result<Option<C>, DiscoverError> {
        self.pages += 1;
        self.entries += entries;
        let text = cursor.as_ref().map(C::to_string).unwrap_or_default();
        let why = if self.entries > MAX_ENTRIES {
            format!("it has more than {MAX_ENTRIES} entries")
        } else if text.is_empty() {
            return Ok(None);
        } else if self.pages >= MAX_PAGES {
            format!("it has more than {MAX_PAGES} pages")
        } else if !self.seen.insert(text) {
            "its pages point in a circle".into()
        } else {
            return Ok(cursor);
        };
        Err(DiscoverError::BadBody {
            from: self.from.clone(),
            why: format!("the list has no end: {why}"),
        })
    }

    /// The same for the page at `url`, which has a link to the next one. The link must have the
    /// same origin.
    pub(crate) fn follow(
        &mut self,
        entries: usize,
        url: &Url,
        link: Option<String>,
    ) -> Result<Option<Url>, DiscoverError> {
        self.seen.insert(url.to_string());
        let link = link.filter(|link| !link.is_empty());
        let next = link.map(|link| http::same_origin(url, &link)).transpose()?;
        self.next(entries, next)
    }

    /// Begins again at the first page. The limit of pages applies to all attempts together.
    pub(crate) fn restart(&mut self) {
        self.entries = 0;
        self.seen.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listing_that_always_restarts_hits_the_page_limit() {
        let mut pages = Pages::new("api");
        for _ in 1..MAX_PAGES {
            assert_eq!(pages.next(MAX_ENTRIES, Some(2)), Ok(Some(2)));
            pages.restart();
        }
        let error = pages.next(0, Some(2)).unwrap_err().to_string();
        assert!(error.ends_with("it has more than 1000 pages"), "{error}");
    }
}
