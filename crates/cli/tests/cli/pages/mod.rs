//! Checks of the documents against the code and each other. They are quick, so `.ci/run` runs them with its lints.

mod guides;
pub(crate) mod manual;
mod moving;
mod quotes;
mod security;
