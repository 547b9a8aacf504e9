//! API warnings for pods and pod templates (Kubernetes' `pkg/api/pod/warnings.go`).

mod files;
mod ports;

use foldhash::{HashSet, HashSetExt as _};
use serde_json::Value;

use super::annotations::{APPARMOR_OF, has_profiles};
use super::{containers, prepare};
use crate::status::field::Path;
use crate::status::text::quote;
use crate::unstructured::{int, is_set, items, map, text};
use crate::validate::name;
use crate::validate::warning::{claim_spec, fraction, ip, label, term};

const SECCOMP: &str = "non-functional in v1.27+; use the \"seccompProfile\" field instead";
const SYSCTLS: &str = "non-functional in v1.11+; use the \"sysctls\" field instead";
const NO_SELECTOR: &str = "a null labelSelector results in matching no pod";
const ANNOTATIONS: [(&str, &str); 3] = [
    (
        "scheduler.alpha.kubernetes.io/critical-pod",
        "non-functional in v1.16+; use the \"priorityClassName\" field instead",
    ),
    ("security.alpha.kubernetes.io/sysctls", SYSCTLS),
    ("security.alpha.kubernetes.io/unsafe-sysctls", SYSCTLS),
];
/// No further pairs of ports or files are compared after this many warnings, which is more than a response has.
const MAX_WARNINGS: usize = 100;
/// The volume sources that get a warning, in Kubernetes' order. That of `ephemeral` depends on its claim.
#[rustfmt::skip]
const VOLUMES: [(&str, &str); 10] = [
    ("photonPersistentDisk", "deprecated in v1.11, non-functional in v1.16+"),
    ("gitRepo", "deprecated in v1.11, and disabled by default in v1.33+"),
    ("scaleIO", "deprecated in v1.16, non-functional in v1.22+"),
    ("flocker", "deprecated in v1.22, non-functional in v1.25+"),
    ("storageos", "deprecated in v1.22, non-functional in v1.25+"),
    ("quobyte", "deprecated in v1.22, non-functional in v1.25+"),
    ("glusterfs", "deprecated in v1.25, non-functional in v1.26+"),
    ("ephemeral", ""),
    ("cephfs", "deprecated in v1.28, non-functional in v1.31+"),
    ("rbd", "deprecated in v1.28, non-functional in v1.31+"),
];

/// The warnings about a pod, or about a template at its path.
pub(in crate::validate) fn of(pod: &Value, path: &Path<'_>, is_template: bool) -> Vec<String> {
    let mut all = Vec::new();
    let (spec, annotations) = (&pod["spec"], &pod["metadata"]["annotations"]);
    let (path, notes) = (&path.child("spec"), &path.child("metadata.annotations"));
    nodes(spec, path, &mut all);
    for (key, reason) in ANNOTATIONS {
        if is_set(&annotations[key]) {
            all.push(format!("{}: {reason}", notes.key(key)));
        }
    }
    volumes(items(&spec["volumes"]), &path.child("volumes"), &mut all);
    duplicates(
        &spec["hostAliases"],
        "ip",
        &path.child("hostAliases"),
        &mut all,
    );
    let secrets = (&spec["imagePullSecrets"], path.child("imagePullSecrets"));
    duplicates(secrets.0, "name", &secrets.1, &mut all);
    for (at, secret) in items(secrets.0).iter().enumerate() {
        if text(&secret["name"]).is_empty() {
            let at = secrets.1.index(at);
            all.push(format!("{}: invalid empty name \"\"", at.child("name")));
        }
    }
    for name in ["memory", "ephemeral-storage"] {
        fraction(
            &spec["overhead"][name],
            &path.child("overhead").key(name),
            &mut all,
        );
    }
    let key = "seccomp.security.alpha.kubernetes.io/pod";
    if !is_set(&spec["securityContext"]["seccompProfile"]) && is_set(&annotations[key]) {
        all.push(format!("{}: {SECCOMP}", notes.key(key)));
    }
    let profile = &spec["securityContext"]["appArmorProfile"];
    let has_profiles = has_profiles(annotations);
    containers(spec, path, |container, at| {
        if has_profiles {
            let name = text(&container["name"]);
            let security = &container["securityContext"];
            let key = format!("container.seccomp.security.alpha.kubernetes.io/{name}");
            if !is_set(&security["seccompProfile"]) && is_set(&annotations[&key]) {
                all.push(format!("{}: {SECCOMP}", notes.key(&key)));
            }
            let key = format!("{APPARMOR_OF}{name}");
            if is_template
                && !is_set(&security["appArmorProfile"])
                && let Some(annotation) = annotations[&key].as_str()
                && (!is_set(profile) || prepare::profile(annotation).as_ref() != Some(profile))
            {
                let reason = "deprecated since v1.30; use the \"appArmorProfile\" field instead";
                all.push(format!("{}: {reason}", notes.key(&key)));
            }
        }
        for name in ["memory", "ephemeral-storage"] {
            for list in ["limits", "requests"] {
                let at = at.child("resources");
                let value = &container["resources"][list][name];
                fraction(value, &at.child(list).key(name), &mut all);
            }
        }
        hidden(&container["env"], &at.child("env"), &mut all);
    });
    ports::conflicts(spec, path, &mut all);
    if int(&spec["terminationGracePeriodSeconds"]) < 0 {
        let reason = "must be >= 0; negative values are invalid and will be treated as 1";
        all.push(format!(
            "{}: {reason}",
            path.child("terminationGracePeriodSeconds")
        ));
    }
    affinities(&spec["affinity"], &path.child("affinity"), &mut all);
    for (at, server) in items(&spec["dnsConfig"]["nameservers"]).iter().enumerate() {
        ip(
            text(server),
            &path.child("dnsConfig.nameservers").index(at),
            &mut all,
        );
    }
    for (at, alias) in items(&spec["hostAliases"]).iter().enumerate() {
        let path = path.child("hostAliases");
        ip(text(&alias["ip"]), &path.index(at).child("ip"), &mut all);
    }
    all
}

/// Warns about deprecated sources, and then about files that hide each other.
fn volumes(volumes: &[Value], path: &Path<'_>, all: &mut Vec<String>) {
    for (at, volume) in volumes.iter().enumerate() {
        let path = path.index(at);
        let members: Vec<_> = map(volume).filter(|it| is_set(it.1)).collect();
        for &(field, reason) in &VOLUMES {
            let Some((_, source)) = members.iter().find(|it| it.0 == field) else {
                continue;
            };
            if field == "ephemeral" {
                let path = path.child("ephemeral.volumeClaimTemplate.spec");
                claim_spec(&source["volumeClaimTemplate"]["spec"], &path, all);
            } else {
                let shown = if field == "storageos" {
                    "storageOS"
                } else {
                    field
                };
                all.push(format!("{}: {reason}", path.child(shown)));
            }
        }
    }
    for volume in volumes {
        files::overlaps(volume, all);
    }
}

/// Warns about deprecated node labels.
fn nodes(spec: &Value, path: &Path<'_>, all: &mut Vec<String>) {
    for (key, _) in map(&spec["nodeSelector"]) {
        if let Some(reason) = label(key) {
            all.push(format!("{}: {reason}", path.child("nodeSelector").key(key)));
        }
    }
    let (affinity, at) = (
        &spec["affinity"]["nodeAffinity"],
        path.child("affinity.nodeAffinity"),
    );
    let field = "requiredDuringSchedulingIgnoredDuringExecution";
    for (index, one) in items(&affinity[field]["nodeSelectorTerms"])
        .iter()
        .enumerate()
    {
        let at = at.child(field);
        term(one, false, &at.child("nodeSelectorTerms").index(index), all);
    }
    let field = "preferredDuringSchedulingIgnoredDuringExecution";
    for (index, one) in items(&affinity[field]).iter().enumerate() {
        let at = at.child(field);
        term(
            &one["preference"],
            true,
            &at.index(index).child("preference"),
            all,
        );
    }
    let path = path.child("topologySpreadConstraints");
    for (at, one) in items(&spec["topologySpreadConstraints"]).iter().enumerate() {
        let (path, key) = (path.index(at), text(&one["topologyKey"]));
        if let Some(reason) = label(key) {
            all.push(format!("{}: {key} is {reason}", path.child("topologyKey")));
        }
        if !is_set(&one["labelSelector"]) {
            all.push(format!("{}: {NO_SELECTOR}", path.child("labelSelector")));
        }
    }
}

fn affinities(affinity: &Value, path: &Path<'_>, all: &mut Vec<String>) {
    for kind in ["podAffinity", "podAntiAffinity"] {
        for (field, inner) in [
            ("requiredDuringSchedulingIgnoredDuringExecution", ""),
            (
                "preferredDuringSchedulingIgnoredDuringExecution",
                "podAffinityTerm",
            ),
        ] {
            let path = path.child(kind);
            let path = path.child(field);
            for (at, one) in items(&affinity[kind][field]).iter().enumerate() {
                let path = path.index(at);
                let (one, path) = match inner {
                    "" => (one, path),
                    inner => (&one[inner], path.child(inner)),
                };
                if !is_set(&one["labelSelector"]) {
                    all.push(format!("{}: {NO_SELECTOR}", path.child("labelSelector")));
                }
            }
        }
    }
}

/// Warns about duplicate items.
fn duplicates(list: &Value, field: &str, path: &Path<'_>, all: &mut Vec<String>) {
    let mut seen = HashSet::new();
    for (at, one) in items(list).iter().enumerate() {
        let value = text(&one[field]);
        if !seen.insert(value) {
            let at = path.index(at);
            all.push(format!(
                "{}: duplicate {field} {}",
                at.child(field),
                quote(value)
            ));
        }
    }
}

/// Warns about environment variables that hide an earlier one without referring to it.
fn hidden(env: &Value, path: &Path<'_>, all: &mut Vec<String>) {
    let mut seen = HashSet::with_capacity(items(env).len());
    for (at, one) in items(env).iter().enumerate() {
        let (name, value) = (text(&one["name"]), text(&one["value"]));
        if seen.insert(name) {
            continue;
        }
        let own = format!("$({name})");
        if is_set(&one["valueFrom"]) || value == own || !value.contains(&own) {
            let name = quote(name);
            all.push(format!(
                "{}: hides previous definition of {name}, which may be dropped when using apply",
                path.index(at)
            ));
        }
    }
}

/// Warns about a name that is unsuitable for the pod names or host names derived from it.
pub(in crate::validate) fn named(object: &Value, used: &str) -> Option<String> {
    let problem = name::label(text(&object["metadata"]["name"]));
    let problem = (!problem.is_empty()).then(|| problem.join(" "))?;
    Some(format!(
        "metadata.name: this is used in {used}, which can result in surprising behavior; a DNS label is recommended: [{problem}]"
    ))
}
