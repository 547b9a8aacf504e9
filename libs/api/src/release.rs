//! The release of Kubernetes that Pintle implements. docs/contribute/next-kubernetes.md says how to move to another.

/// What every component reports as its version.
pub const VERSION: &str = "v1.37.2";

/// The minor version, as in 1.`minor`.
#[must_use]
pub fn minor() -> u32 {
    let minor = VERSION.split('.').nth(1).and_then(|it| it.parse().ok());
    minor.expect("VERSION has a minor version")
}
