//! Go's names for the platform.

/// This binary's CPU architecture as Go (`GOARCH`), Kubernetes and OCI images name it.
#[must_use]
pub fn arch() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "x86" => "386",
        "aarch64" => "arm64",
        "powerpc64" => "ppc64le",
        other => other,
    }
}
