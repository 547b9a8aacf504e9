//! Validation of container ports and host ports.

use std::collections::HashSet;

use serde_json::Value;

use super::Pod;
use super::spec::one_of;
use crate::status::field::{Error, Path};
use crate::unstructured::{int, is_true, items, text};
use crate::validate::meta::invalid_each;
use crate::validate::name;

pub(super) fn check(ports: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let mut names = HashSet::new();
    for (at, port) in items(ports).iter().enumerate() {
        let path = path.index(at);
        let name = text(&port["name"]);
        if !name.is_empty() {
            let at = path.child("name");
            let problems = invalid_each(name::port_name(name), &at, name);
            if problems.is_empty() && !names.insert(name) {
                errors.push(Error::duplicate(&at, name));
            }
            errors.extend(problems);
        }
        let at = path.child("containerPort");
        match int(&port["containerPort"]) {
            0 => errors.push(Error::required(&at, "")),
            number => in_range(number, &at, errors),
        }
        match int(&port["hostPort"]) {
            0 => {}
            number => in_range(number, &path.child("hostPort"), errors),
        }
        one_of(
            &port["protocol"],
            &["SCTP", "TCP", "UDP"],
            &path.child("protocol"),
            errors,
        );
    }
}

pub(super) fn in_range(number: i64, path: &Path<'_>, errors: &mut Vec<Error>) {
    let problems = name::port(number).into_iter();
    errors.extend(problems.map(|it| Error::invalid(path, number, it)));
}

/// Rejects duplicate host ports.
pub(super) fn unique_host_ports(containers: &[Value], path: &Path<'_>, errors: &mut Vec<Error>) {
    let mut used = HashSet::new();
    for (at, container) in containers.iter().enumerate() {
        let path = path.index(at);
        let path = path.child("ports");
        for (at, port) in items(&container["ports"]).iter().enumerate() {
            let number = int(&port["hostPort"]);
            if number == 0 {
                continue;
            }
            let port = format!(
                "{}/{}/{number}",
                text(&port["protocol"]),
                text(&port["hostIP"])
            );
            if !used.insert(port.clone()) {
                errors.push(Error::duplicate(&path.index(at).child("hostPort"), port));
            }
        }
    }
}

/// With `hostNetwork`, `hostPort` must equal `containerPort`. Templates may omit it, since pods default it.
pub(super) fn on_host(pod: &Pod<'_>, path: &Path<'_>, errors: &mut Vec<Error>) {
    if !is_true(&pod.spec["hostNetwork"]) {
        return;
    }
    let path = path.child("containers");
    for (at, container) in items(&pod.spec["containers"]).iter().enumerate() {
        let path = path.index(at);
        let path = path.child("ports");
        for (at, port) in items(&container["ports"]).iter().enumerate() {
            let (own, host) = (int(&port["containerPort"]), int(&port["hostPort"]));
            if (pod.meta.is_some() || host != 0) && own != host {
                let detail = "must match `containerPort` when `hostNetwork` is true";
                errors.push(Error::invalid(
                    &path.index(at).child("hostPort"),
                    host,
                    detail,
                ));
            }
        }
    }
}
