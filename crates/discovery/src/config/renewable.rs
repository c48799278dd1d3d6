//! Secrets that are replaced while the agent runs.

use std::fmt;
use std::sync::{Mutex, PoisonError};

use super::{ConfigError, Secret, SecretText};
use crate::env::Env;

/// [`Secret::token`] or [`Secret::passphrase`].
type Read = fn(&Secret, &Env, &str, &str) -> Result<SecretText, ConfigError>;

/// A secret whose file is read again for each use.
pub(crate) struct Renewable {
    secret: Secret,
    read: Read,
    last: Mutex<SecretText>,
}

impl Secret {
    /// As [`token`](Self::token), and follows its file.
    pub(crate) fn renewable_token(
        &self,
        env: &Env,
        place: &str,
        key: &str,
    ) -> Result<Renewable, ConfigError> {
        Ok(self.renewable(Self::token, self.token(env, place, key)?))
    }

    /// As [`passphrase`](Self::passphrase), and follows its file.
    pub(crate) fn renewable_passphrase(
        &self,
        env: &Env,
        place: &str,
        key: &str,
    ) -> Result<Renewable, ConfigError> {
        Ok(self.renewable(Self::passphrase, self.passphrase(env, place, key)?))
    }

    fn renewable(&self, read: Read, first: SecretText) -> Renewable {
        Renewable {
            secret: self.clone(),
            read,
            last: Mutex::new(first),
        }
    }
}

impl Renewable {
    /// The secret as it is now. The last one stands while the file is missing or empty, as it is
    /// for a moment when a program writes it. A pipe is read only once.
    pub(crate) fn current(&self) -> SecretText {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if matches!(&self.secret, Secret::File(path) if path.is_file()) {
            let no_variables = std::iter::empty::<(&str, &str)>().collect();
            if let Ok(new) = (self.read)(&self.secret, &no_variables, "", "") {
                *last = new;
            }
        }
        last.clone()
    }
}

impl fmt::Debug for Renewable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.secret.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn last_token_stands_while_its_file_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("token");
        fs::write(&path, "one\n").unwrap();
        let env = Env::from_iter([("A", "b")]);
        let token = Secret::File(path.clone()).renewable_token(&env, "web", "token");
        let token = token.unwrap();
        for (written, expected) in [("", "one"), ("two\r\n", "two"), ("a b", "two")] {
            fs::write(&path, written).unwrap();
            assert_eq!(token.current().expose(), expected);
        }
        fs::remove_file(&path).unwrap();
        assert_eq!(token.current().expose(), "two");
    }
}
