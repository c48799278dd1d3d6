//! Locks a mutex without a panic.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// No code panics halfway through a change under these locks, so a poisoned one is still valid.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
