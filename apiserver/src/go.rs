//! Go formats in flags and messages: durations such as `1h30m`, and package names.

pub use gocompat::duration::parse_non_negative as duration;

/// The Go package of an API group's internal types, which some of Kubernetes' errors name.
pub(crate) fn package(group: &str) -> &str {
    match group {
        "" | "events.k8s.io" => "core",
        _ => group.split('.').next().unwrap_or_default(),
    }
}
