/// The commit of the last release.
pub const RELEASE: &str = "871d77f8";
