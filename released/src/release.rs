/// The commit of the last release.
pub const RELEASE: &str = "f6b39089";
