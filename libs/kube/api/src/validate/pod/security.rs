//! Validation of pod and container security contexts.

use std::collections::HashSet;
use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

use super::{Pod, apparmor, before, is_privileged, windows};
use crate::status::field::{Error, Path};
use crate::unstructured::{int, is_set, is_true, items, text};
use crate::validate::name;
use crate::validate::shown::shown;
use crate::validate::volume::path::descending;

const SYSCTL: &str = "^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$";
static IS_SYSCTL: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(SYSCTL).expect("the pattern is valid"));
const ADMIN: &str = "CAP_SYS_ADMIN";

/// Validates a UID or GID.
fn ids(value: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if is_set(value) {
        let problems = name::id(int(value)).into_iter();
        errors.extend(problems.map(|detail| Error::invalid(path, int(value), detail)));
    }
}

fn known(context: &Value, field: &str, known: [&str; 2], path: &Path<'_>, errors: &mut Vec<Error>) {
    if let Some(value) = context[field].as_str()
        && !known.contains(&value)
    {
        errors.push(Error::not_supported(&path.child(field), value, known));
    }
}

pub(super) fn of_pod(pod: &Pod<'_>, path: &Path<'_>, errors: &mut Vec<Error>) {
    let context = &pod.spec["securityContext"];
    for field in ["fsGroup", "runAsUser", "runAsGroup"] {
        ids(&context[field], &path.child(field), errors);
    }
    let at = path.child("supplementalGroups");
    for (index, group) in items(&context["supplementalGroups"]).iter().enumerate() {
        ids(group, &at.index(index), errors);
    }
    sysctls(pod, &path.child("sysctls"), errors);
    known(
        context,
        "fsGroupChangePolicy",
        ["Always", "OnRootMismatch"],
        path,
        errors,
    );
    seccomp(
        &context["seccompProfile"],
        &path.child("seccompProfile"),
        errors,
    );
    windows::options(
        &context["windowsOptions"],
        &path.child("windowsOptions"),
        errors,
    );
    apparmor::check(
        &context["appArmorProfile"],
        &path.child("appArmorProfile"),
        errors,
    );
    known(
        context,
        "supplementalGroupsPolicy",
        ["Merge", "Strict"],
        path,
        errors,
    );
    known(
        context,
        "seLinuxChangePolicy",
        ["MountOption", "Recursive"],
        path,
        errors,
    );
}

fn sysctls(pod: &Pod<'_>, path: &Path<'_>, errors: &mut Vec<Error>) {
    let mut names = HashSet::new();
    for (at, sysctl) in items(&pod.spec["securityContext"]["sysctls"])
        .iter()
        .enumerate()
    {
        let path = path.index(at);
        let (name, path) = (text(&sysctl["name"]), path.child("name"));
        if name.is_empty() {
            errors.push(Error::required(&path, ""));
        } else if name.len() > 253 || !IS_SYSCTL.is_match(name) {
            let detail = format!("must have at most 253 characters and match regex {SYSCTL}");
            errors.push(Error::invalid(&path, name, detail));
        } else if names.contains(name) {
            errors.push(Error::duplicate(&path, name));
        }
        let had = || {
            let old = &pod.old["securityContext"]["sysctls"];
            before::any(old, |old| of_host(text(&old["name"]), pod.old).is_some())
        };
        if let Some(field) = of_host(name, pod.spec)
            && !had()
        {
            let detail = format!("may not be specified when '{field}' is true");
            errors.push(Error::invalid(&path, name, detail));
        }
        names.insert(name);
    }
}

/// The field by which the pod shares a sysctl's namespace with the host, if it does.
fn of_host(sysctl: &str, spec: &Value) -> Option<&'static str> {
    // If the first separator is a slash, dots and slashes are swapped.
    let first = sysctl.find(['.', '/']);
    let sysctl: String = if first.is_some_and(|at| sysctl.as_bytes()[at] == b'/') {
        let swap = |c| match c {
            '.' => '/',
            '/' => '.',
            c => c,
        };
        sysctl.chars().map(swap).collect()
    } else {
        sysctl.to_owned()
    };
    let sysctl = sysctl.split('*').next().unwrap_or_default();
    let in_ipc = sysctl.starts_with("fs.mqueue.")
        || matches!(
            sysctl.strip_prefix("kernel."),
            Some(
                "sem"
                    | "shmall"
                    | "shmmax"
                    | "shmmni"
                    | "shm_rmid_forced"
                    | "shm"
                    | "msgmax"
                    | "msgmnb"
                    | "msgmni"
                    | "msg"
            )
        );
    if sysctl.starts_with("net.") && is_true(&spec["hostNetwork"]) {
        Some("hostNetwork")
    } else {
        (in_ipc && is_true(&spec["hostIPC"])).then_some("hostIPC")
    }
}

fn seccomp(profile: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if !is_set(profile) {
        return;
    }
    let at = path.child("type");
    match text(&profile["type"]) {
        "Localhost" | "RuntimeDefault" | "Unconfined" => {}
        "" => errors.push(Error::required(
            &at,
            "type is required when seccompProfile is set",
        )),
        other => {
            let known = ["Localhost", "RuntimeDefault", "Unconfined"];
            errors.push(Error::not_supported(&at, other, known));
        }
    }
    let at = path.child("localhostProfile");
    match (
        profile["type"] == "Localhost",
        profile["localhostProfile"].as_str(),
    ) {
        (true, None) => {
            let detail = "must be set when seccomp type is Localhost";
            errors.push(Error::required(&at, detail));
        }
        (true, Some(file)) => descending(file, &at, errors),
        (false, Some(_)) => {
            let detail = "can only be set when seccomp type is Localhost";
            errors.push(Error::invalid_shown(
                &at,
                shown("SeccompProfile", profile),
                detail,
            ));
        }
        (false, None) => {}
    }
}

pub(super) fn of_container(
    pod: &Pod<'_>,
    container: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    let context = &container["securityContext"];
    if !is_set(context) {
        return;
    }
    for field in ["runAsUser", "runAsGroup"] {
        ids(&context[field], &path.child(field), errors);
    }
    known(context, "procMount", ["Default", "Unmasked"], path, errors);
    if context["procMount"] == "Unmasked" && pod.has_host_users() {
        let detail = "`hostUsers` must be false to use `Unmasked`";
        errors.push(Error::invalid(&path.child("procMount"), "Unmasked", detail));
    }
    seccomp(
        &context["seccompProfile"],
        &path.child("seccompProfile"),
        errors,
    );
    if context["allowPrivilegeEscalation"] == false {
        let mut reject = |detail| {
            let shown = shown("SecurityContext", context);
            errors.push(Error::invalid_shown(path, shown, detail));
        };
        if is_privileged(container) {
            reject("cannot set `allowPrivilegeEscalation` to false and `privileged` to true");
        }
        let admins = |context: &Value| {
            let added = items(&context["capabilities"]["add"]).iter();
            added.filter(|added| *added == ADMIN).count()
        };
        let had = || {
            before::any_container(pod.old, |old| {
                let old = &old["securityContext"];
                old["allowPrivilegeEscalation"] == false && admins(old) > 0
            })
        };
        if admins(context) > 0 && !had() {
            for _ in 0..admins(context) {
                reject(
                    "cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` CAP_SYS_ADMIN",
                );
            }
        }
    }
    windows::options(
        &context["windowsOptions"],
        &path.child("windowsOptions"),
        errors,
    );
    apparmor::check(
        &context["appArmorProfile"],
        &path.child("appArmorProfile"),
        errors,
    );
}
