//! Validation of Windows options, and of the fields that a pod's `os` forbids.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

use super::{Pod, containers};
use crate::status::field::{Error, Path};
use crate::unstructured::{is_set, is_true};
use crate::validate::meta::invalid_each;
use crate::validate::name;

/// Names of domains, by NetBIOS and by DNS.
static DOMAINS: LazyLock<[Regex; 2]> = LazyLock::new(|| {
    let label = "[a-zA-Z0-9](?:[a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?";
    let make = |form: &str| Regex::new(form).expect("the pattern is valid");
    [
        make(r#"^[^\\/:\*\?"<>|\.][^\\/:\*\?"<>|]{0,14}$"#),
        make(&format!(r"^{label}(?:\.{label})*$")),
    ]
});

pub(super) fn options(options: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    if let Some(name) = options["gmsaCredentialSpecName"].as_str() {
        let at = path.child("gmsaCredentialSpecName");
        errors.extend(invalid_each(name::subdomain(name), &at, name));
    }
    if let Some(spec) = options["gmsaCredentialSpec"].as_str() {
        let detail = match spec.len() {
            0 => "gmsaCredentialSpec cannot be an empty string",
            1..=65536 => "",
            _ => "gmsaCredentialSpec size must be under 64 KiB",
        };
        if !detail.is_empty() {
            errors.push(Error::invalid(
                &path.child("gmsaCredentialSpec"),
                spec,
                detail,
            ));
        }
    }
    if let Some(user) = options["runAsUserName"].as_str() {
        let problems = of_user(user).into_iter();
        let problems = problems.map(|detail| format!("runAsUserName{detail}"));
        errors.extend(invalid_each(
            problems.collect(),
            &path.child("runAsUserName"),
            user,
        ));
    }
}

/// Validates `DOMAIN\user` or `user`.
fn of_user(given: &str) -> Vec<&'static str> {
    if given.is_empty() {
        return vec![" cannot be an empty string"];
    }
    if given.contains(|c: char| c.is_ascii_control()) {
        return vec![" cannot contain control characters"];
    }
    let (domain, user) = match given.split('\\').collect::<Vec<_>>().as_slice() {
        [user] => (None, *user),
        [domain, user] => (Some(*domain), *user),
        _ => return vec![" cannot contain more than one backslash"],
    };
    let mut problems = Vec::new();
    if domain.is_some_and(|domain| domain.len() >= 256) {
        problems.push("'s Domain length must be under 256 characters");
    }
    if domain.is_some_and(|domain| !DOMAINS.iter().any(|form| form.is_match(domain))) {
        problems.push("'s Domain doesn't match the NetBios nor the DNS format");
    }
    match user.len() {
        0 => problems.push("'s User cannot be empty"),
        1..=104 => {}
        _ => problems.push("'s User length must not be longer than 104 characters"),
    }
    if !user.is_empty() && user.chars().all(|c| matches!(c, '.' | ' ')) {
        problems.push("'s User cannot contain only periods or spaces");
    }
    if user.contains(|c| "\"/\\:;|=,+*?<>@[]".contains(c)) {
        problems.push("'s User cannot contain the following characters: \"/\\:;|=,+*?<>@[]");
    }
    problems
}

/// Either all containers are HostProcess containers or none is, and they need `hostNetwork`.
pub(super) fn host_processes(spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let of =
        |context: &Value| context["securityContext"]["windowsOptions"]["hostProcess"].as_bool();
    let whole = of(spec);
    let (mut count, mut on_host) = (0, 0);
    containers(spec, path, |container, path| {
        count += 1;
        let own = of(container);
        if let (Some(whole), Some(own)) = (whole, own)
            && whole != own
        {
            let detail = format!(
                "pod hostProcess value must be identical if both are specified, was {whole}"
            );
            let at = path.child("securityContext.windowsOptions.hostProcess");
            errors.push(Error::invalid(&at, own, detail));
        }
        on_host += usize::from(own.or(whole).unwrap_or_default());
    });
    if on_host == 0 {
        return;
    }
    if on_host != count {
        let detail = "If pod contains any hostProcess containers then all containers must be HostProcess containers";
        errors.push(Error::invalid(path, "", detail));
    }
    if !is_true(&spec["hostNetwork"]) {
        let detail = "hostNetwork must be true if pod contains any hostProcess containers";
        errors.push(Error::invalid(&path.child("hostNetwork"), false, detail));
    }
}

/// Validates the fields that depend on `spec.os`.
pub(super) fn system(pod: &Pod<'_>, path: &Path<'_>, errors: &mut Vec<Error>) {
    let Some(os) = pod.os() else { return };
    let at = path.child("os");
    match os {
        "" => errors.push(Error::required(&at.child("name"), "")),
        "linux" => {
            let (fields, detail) = (
                ["windowsOptions"],
                "windows options cannot be set for a linux pod",
            );
            without(pod.spec, &fields, detail, path, errors);
            containers(pod.spec, path, |container, path| {
                without(container, &fields, detail, path, errors)
            });
        }
        "windows" => of_linux(pod.spec, path, errors),
        other => errors.push(Error::not_supported(&at, other, ["linux", "windows"])),
    }
}

fn of_linux(spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let detail = "cannot be set for a windows pod";
    let of_pod = [
        "appArmorProfile",
        "seLinuxOptions",
        "seccompProfile",
        "fsGroup",
        "fsGroupChangePolicy",
        "sysctls",
        "runAsUser",
        "runAsGroup",
        "supplementalGroups",
        "supplementalGroupsPolicy",
        "seLinuxChangePolicy",
    ];
    without(spec, &of_pod, detail, path, errors);
    for field in ["hostUsers", "hostPID", "hostIPC", "shareProcessNamespace"] {
        if is_set(&spec[field]) {
            errors.push(Error::forbidden(&path.child(field), detail));
        }
    }
    let of_containers = [
        "appArmorProfile",
        "seLinuxOptions",
        "seccompProfile",
        "capabilities",
        "readOnlyRootFilesystem",
        "privileged",
        "allowPrivilegeEscalation",
        "procMount",
        "runAsUser",
        "runAsGroup",
    ];
    containers(spec, path, |container, path| {
        without(container, &of_containers, detail, path, errors)
    });
}

/// The security context of a pod or a container has none of these fields.
fn without(of: &Value, fields: &[&str], detail: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    let path = path.child("securityContext");
    let set = fields
        .iter()
        .filter(|field| is_set(&of["securityContext"][**field]));
    errors.extend(set.map(|field| Error::forbidden(&path.child(field), detail)));
}
