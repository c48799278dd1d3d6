//! A value made from files.

use std::sync::{Arc, Mutex, PoisonError};

use crate::TlsError;

/// The last good value, and why the files are unusable since.
pub(crate) struct Reloaded<T>(Mutex<Option<(Arc<T>, Option<TlsError>)>>);

impl<T> Default for Reloaded<T> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<T> Reloaded<T> {
    /// Makes the value of the files as they are now. While `make` fails, the last good value stays
    /// in use.
    pub(crate) fn get(
        &self,
        make: impl FnOnce() -> Result<T, TlsError>,
    ) -> Result<Arc<T>, TlsError> {
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match (make(), &mut *last) {
            (Ok(value), last) => Ok(Arc::clone(&last.insert((Arc::new(value), None)).0)),
            (Err(why), None) => Err(why),
            (Err(why), Some((value, known))) => {
                if known.as_ref() != Some(&why) {
                    tracing::warn!(
                        "ignoring the new TLS files: {why} · the previous ones stay in use · correct them"
                    );
                    *known = Some(why);
                }
                Ok(Arc::clone(value))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn last_good_value_is_used_while_the_files_are_unusable() {
        let reloaded = Reloaded::default();
        let get = |made: Result<u8, &str>| {
            let value = reloaded.get(|| made.map_err(|why| TlsError::new(Path::new("a"), why)));
            value.map(|value| *value)
        };
        assert!(get(Err("broken")).is_err());
        assert_eq!(get(Ok(1)), Ok(1));
        assert_eq!(get(Err("missing")), Ok(1));
        assert_eq!(get(Ok(2)), Ok(2));
    }
}
