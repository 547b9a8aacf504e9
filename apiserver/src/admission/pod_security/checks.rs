//! The table of Pod Security checks: the level and version from which each applies, in the order they are reported.

use std::collections::BTreeSet;

use serde_json::Value;

use super::policy::{Level, Rules};
use super::{baseline, restricted};
use crate::admission::unstructured;

/// The newest minor version that the checks were compared with. `latest` and all later versions mean this one.
pub(super) const NEWEST: u64 = 37;

/// A failed Pod Security check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The short name of the violated check.
    pub reason: &'static str,
    /// The fields and values that violate it.
    pub detail: String,
}

/// A pod or pod template.
#[derive(Clone, Copy, Debug)]
pub struct Pod<'a> {
    /// The pod's `metadata`.
    pub metadata: &'a Value,
    /// The pod's `spec`.
    pub spec: &'a Value,
}

impl<'a> Pod<'a> {
    /// Wraps any object with a pod's `metadata` and `spec`.
    #[must_use]
    pub fn of(object: &'a Value) -> Self {
        Self {
            metadata: &object["metadata"],
            spec: &object["spec"],
        }
    }

    /// All containers, in the order that messages name them.
    pub(super) fn containers(self) -> impl Iterator<Item = &'a Value> {
        let spec = self.spec;
        let fields = ["initContainers", "containers", "ephemeralContainers"];
        fields
            .into_iter()
            .flat_map(|field| unstructured::items(&spec[field]))
    }

    /// Returns the names of the containers that match a predicate.
    pub(super) fn named(self, is: impl Fn(&Value) -> bool) -> Vec<&'a str> {
        let found = self.containers().filter(|container| is(container));
        found.map(|it| unstructured::text(&it["name"])).collect()
    }

    pub(super) fn is_windows(self) -> bool {
        self.spec["os"]["name"] == "windows"
    }

    /// Whether the pod runs in a user namespace (`hostUsers: false`).
    pub(super) fn has_user_namespace(self) -> bool {
        self.spec["hostUsers"] == false
    }
}

pub(super) type Found = Option<Violation>;

pub(super) fn found(reason: &'static str, detail: String) -> Found {
    Some(Violation { reason, detail })
}

pub(super) fn join(items: &[&str]) -> String {
    format!("\"{}\"", items.join("\", \""))
}

pub(super) fn join_set(items: &BTreeSet<String>) -> String {
    let items: Vec<&str> = items.iter().map(String::as_str).collect();
    join(&items)
}

pub(super) const fn plural(count: usize, one: &'static str, many: &'static str) -> &'static str {
    if count == 1 { one } else { many }
}

/// Formats container names: `container "a"`, `containers "a", "b"`.
pub(super) fn describe_containers(containers: &[&str]) -> String {
    let word = plural(containers.len(), "container", "containers");
    format!("{word} {}", join(containers))
}

/// Formats where a forbidden value is set, such as `pod and container "a"`; empty if nowhere.
pub(super) fn setters(by_pod: bool, containers: &[&str]) -> String {
    match (by_pod, containers) {
        (false, []) => String::new(),
        (true, []) => "pod".to_owned(),
        (false, containers) => describe_containers(containers),
        (true, containers) => format!("pod and {}", describe_containers(containers)),
    }
}

struct Check {
    /// The half-open range of minor versions in which the check applies.
    since: u64,
    until: u64,
    /// The minor version from which a stricter check replaces this one at the level `restricted`.
    overridden: u64,
    run: fn(Pod<'_>) -> Found,
}

const fn check(since: u64, until: u64, overridden: u64, run: fn(Pod<'_>) -> Found) -> Check {
    Check {
        since,
        until,
        overridden,
        run,
    }
}

/// The version bound of a check that never expires.
const UNBOUNDED: u64 = u64::MAX;

static BASELINE: [Check; 18] = [
    check(0, UNBOUNDED, UNBOUNDED, baseline::app_armor),
    check(0, UNBOUNDED, 22, baseline::capabilities),
    check(0, UNBOUNDED, UNBOUNDED, baseline::host_namespaces),
    check(0, UNBOUNDED, 0, baseline::host_path),
    check(0, UNBOUNDED, UNBOUNDED, baseline::host_ports),
    check(34, UNBOUNDED, UNBOUNDED, baseline::host_probes),
    check(0, UNBOUNDED, UNBOUNDED, baseline::privileged),
    check(0, 35, 35, baseline::proc_mount),
    check(35, UNBOUNDED, 35, baseline::proc_mount_with_users),
    check(0, 31, UNBOUNDED, |pod| baseline::se_linux(pod, false)),
    check(31, UNBOUNDED, UNBOUNDED, |pod| {
        baseline::se_linux(pod, true)
    }),
    check(0, 19, 19, baseline::seccomp_annotations),
    check(19, UNBOUNDED, 19, baseline::seccomp),
    check(0, 27, UNBOUNDED, |pod| baseline::sysctls(pod, 5)),
    check(27, 29, UNBOUNDED, |pod| baseline::sysctls(pod, 6)),
    check(29, 32, UNBOUNDED, |pod| baseline::sysctls(pod, 10)),
    check(32, 37, UNBOUNDED, |pod| baseline::sysctls(pod, 12)),
    check(37, UNBOUNDED, UNBOUNDED, |pod| baseline::sysctls(pod, 14)),
];

static LAST_BASELINE: Check = check(0, UNBOUNDED, UNBOUNDED, baseline::host_process);

static RESTRICTED: [Check; 12] = [
    check(8, 25, UNBOUNDED, restricted::escalation),
    check(25, UNBOUNDED, UNBOUNDED, |pod| {
        unless_windows(pod, restricted::escalation)
    }),
    check(22, 25, UNBOUNDED, restricted::capabilities),
    check(25, UNBOUNDED, UNBOUNDED, |pod| {
        unless_windows(pod, restricted::capabilities)
    }),
    check(35, UNBOUNDED, UNBOUNDED, baseline::proc_mount),
    check(0, UNBOUNDED, UNBOUNDED, restricted::volumes),
    check(0, 35, UNBOUNDED, restricted::non_root),
    check(35, UNBOUNDED, UNBOUNDED, |pod| {
        unless_user_namespace(pod, restricted::non_root)
    }),
    check(23, 35, UNBOUNDED, restricted::user),
    check(35, UNBOUNDED, UNBOUNDED, |pod| {
        unless_user_namespace(pod, restricted::user)
    }),
    check(19, 25, UNBOUNDED, restricted::seccomp),
    check(25, UNBOUNDED, UNBOUNDED, |pod| {
        unless_windows(pod, restricted::seccomp)
    }),
];

fn unless_windows(pod: Pod<'_>, run: fn(Pod<'_>) -> Found) -> Found {
    if pod.is_windows() { None } else { run(pod) }
}

fn unless_user_namespace(pod: Pod<'_>, run: fn(Pod<'_>) -> Found) -> Found {
    if pod.has_user_namespace() {
        None
    } else {
        run(pod)
    }
}

/// Returns the checks that a pod fails.
#[must_use]
pub fn violations(rules: Rules, pod: Pod<'_>) -> Vec<Violation> {
    if rules.level == Level::Privileged {
        return Vec::new();
    }
    let version = rules.version.0.map_or(NEWEST, |minor| minor.min(NEWEST));
    let is_restricted = rules.level == Level::Restricted;
    let baseline = BASELINE.iter().chain([&LAST_BASELINE]);
    let baseline = baseline.filter(|check| !is_restricted || version < check.overridden);
    let all = baseline.chain(RESTRICTED.iter().filter(|_| is_restricted));
    let valid = all.filter(|check| (check.since..check.until).contains(&version));
    valid.filter_map(|check| (check.run)(pod)).collect()
}

/// Formats violations on one line, with their details.
#[must_use]
pub fn details(violations: &[Violation]) -> String {
    let messages = violations.iter().map(|it| match it.detail.as_str() {
        "" => it.reason.to_owned(),
        detail => format!("{} ({detail})", it.reason),
    });
    messages.collect::<Vec<_>>().join(", ")
}

/// Formats violations on one line, without details.
pub(super) fn reasons(violations: &[Violation]) -> String {
    let messages: Vec<&str> = violations.iter().map(|it| it.reason).collect();
    messages.join(", ")
}
