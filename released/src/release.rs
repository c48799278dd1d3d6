/// The commit of the last release.
pub const RELEASE: &str = "ef7c4025";
