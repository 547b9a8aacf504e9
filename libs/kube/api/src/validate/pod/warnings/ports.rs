//! Warnings about the ports of a pod's containers that conflict with each other.

use std::collections::hash_map::Entry;
use std::fmt;

use foldhash::{HashMap, HashMapExt as _};
use serde_json::Value;

use super::MAX_WARNINGS;
use crate::status::field::Path;
use crate::status::text::quote;
use crate::unstructured::{int, items, text};

/// A port, which is displayed as its path.
struct Port<'a> {
    spec_path: &'a Path<'a>,
    list: &'static str,
    container: usize,
    index: usize,
    fields: &'a Value,
}

impl Port<'_> {
    fn on_host(&self) -> (i64, &str) {
        (int(&self.fields["hostPort"]), text(&self.fields["hostIP"]))
    }
}

impl fmt::Display for Port<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = self.spec_path.child(self.list);
        write!(f, "{list}[{}].ports[{}]", self.container, self.index)
    }
}

pub(super) fn conflicts(spec: &Value, spec_path: &Path<'_>, all: &mut Vec<String>) {
    let mut ports = Vec::new();
    for list in ["initContainers", "containers", "ephemeralContainers"] {
        for (container, fields) in items(&spec[list]).iter().enumerate() {
            let own = items(&fields["ports"]).iter().enumerate();
            ports.extend(own.map(|(index, fields)| Port {
                spec_path,
                list,
                container,
                index,
                fields,
            }));
        }
    }
    numbers(&ports, all);
    names(&ports, all);
}

fn numbers(ports: &[Port<'_>], all: &mut Vec<String>) {
    let mut known: HashMap<_, Vec<&Port<'_>>> = HashMap::new();
    for port in ports {
        let (fields, (host, ip)) = (port.fields, port.on_host());
        let (inner, protocol) = (int(&fields["containerPort"]), text(&fields["protocol"]));
        if !ip.is_empty() && host == 0 {
            let name = text(&fields["name"]);
            all.push(format!(
                "{port}: hostIP set without hostPort: {{Name:{name} HostPort:{host} ContainerPort:{inner} Protocol:{protocol} HostIP:{ip}}}"
            ));
        }
        if all.len() >= MAX_WARNINGS {
            return;
        }
        let others = known.entry((inner, protocol)).or_default();
        for other in others.iter().take(MAX_WARNINGS) {
            let (other_host, other_ip) = other.on_host();
            let what = if (host, ip) == (other_host, other_ip) {
                "duplicate"
            } else if host == 0 || other_host == 0 {
                "overlapping"
            } else if host == other_host && ip.is_empty() != other_ip.is_empty() {
                "dangerously ambiguous"
            } else {
                continue;
            };
            all.push(format!("{port}: {what} port definition with {other}"));
        }
        others.push(port);
    }
}

fn names(ports: &[Port<'_>], all: &mut Vec<String>) {
    let mut known = HashMap::new();
    for port in ports {
        let name = text(&port.fields["name"]);
        match known.entry(name) {
            _ if name.is_empty() => {}
            Entry::Vacant(first) => _ = first.insert(port),
            Entry::Occupied(first) => {
                let (name, other) = (quote(name), first.get());
                all.push(format!(
                    "{port}: duplicate port name {name} with {other}, services and probes that select ports by name will use {other}"
                ));
            }
        }
    }
}
