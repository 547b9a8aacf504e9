//! The table of Pod Security checks: the level and version from which each applies, in the order they are reported.

use super::policy::{Level, Rules};
use super::violation::{Found, Pod, Violation};
use super::{baseline, restricted};

/// The newest minor version that the checks were compared with. `latest` and all later versions mean this one.
pub(super) const NEWEST: u64 = 37;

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
pub(crate) fn violations(rules: Rules, pod: Pod<'_>) -> Vec<Violation> {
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
pub(crate) fn details(violations: &[Violation]) -> String {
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
