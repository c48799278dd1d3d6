/// The commit of the last release.
pub const RELEASE: &str = "893593d6";
