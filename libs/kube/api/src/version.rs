//! The release of Kubernetes that Pintle implements. docs/contribute/changes.md says how to move to another.

/// The major version.
pub const MAJOR: u32 = 1;

/// The minor version.
pub const MINOR: u32 = 37;

/// What every component reports as its version.
pub const GIT_VERSION: &str = "v1.37.2";

#[cfg(test)]
mod tests {
    use super::{GIT_VERSION, MAJOR, MINOR};

    #[test]
    fn the_numbers_are_those_of_the_git_version() {
        assert!(GIT_VERSION.starts_with(&format!("v{MAJOR}.{MINOR}.")));
    }
}
