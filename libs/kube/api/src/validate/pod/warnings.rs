//! API warnings for pods and pod templates (Kubernetes' `pkg/api/pod/warnings.go`).

use std::collections::{BTreeMap, HashMap, HashSet};

use serde_json::Value;

use super::annotations::APPARMOR_OF;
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
/// Linux's limit for a path, and Kubernetes' for a name.
const MAX_PATH: usize = 4096;
const MAX_NAME: usize = 253;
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
    containers(spec, path, |container, at| {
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
        for name in ["memory", "ephemeral-storage"] {
            for list in ["limits", "requests"] {
                let at = at.child("resources");
                let value = &container["resources"][list][name];
                fraction(value, &at.child(list).key(name), &mut all);
            }
        }
        hidden(&container["env"], &at.child("env"), &mut all);
    });
    ports(spec, path, &mut all);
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
        for (field, reason) in VOLUMES {
            let source = &volume[field];
            if field == "ephemeral" {
                let path = path.child("ephemeral.volumeClaimTemplate.spec");
                claim_spec(&source["volumeClaimTemplate"]["spec"], &path, all);
            } else if is_set(source) {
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
        overlaps(volume, all);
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
    let mut seen = HashSet::new();
    for (at, one) in items(env).iter().enumerate() {
        let (name, value) = (text(&one["name"]), text(&one["value"]));
        let own = format!("$({name})");
        let is_bad = is_set(&one["valueFrom"]) || value == own || !value.contains(&own);
        if !seen.insert(name) && is_bad {
            let name = quote(name);
            all.push(format!(
                "{}: hides previous definition of {name}, which may be dropped when using apply",
                path.index(at)
            ));
        }
    }
}

fn ports(spec: &Value, path: &Path<'_>, all: &mut Vec<String>) {
    let mut known: HashMap<_, Vec<(String, &Value)>> = HashMap::new();
    containers(spec, path, |container, at| {
        for (index, port) in items(&container["ports"]).iter().enumerate() {
            let at = at.child("ports");
            let at = at.index(index).to_string();
            let of = |port: &Value| (int(&port["hostPort"]), text(&port["hostIP"]).to_owned());
            let (host, ip) = of(port);
            let (inner, protocol) = (int(&port["containerPort"]), text(&port["protocol"]));
            if !ip.is_empty() && host == 0 {
                let name = text(&port["name"]);
                all.push(format!(
                    "{at}: hostIP set without hostPort: {{Name:{name} HostPort:{host} ContainerPort:{inner} Protocol:{protocol} HostIP:{ip}}}"
                ));
            }
            if all.len() >= MAX_WARNINGS {
                return;
            }
            let others = known.entry((inner, protocol)).or_default();
            for (other, port) in others.iter().take(MAX_WARNINGS) {
                let (other_host, other_ip) = of(port);
                let what = if (host, &ip) == (other_host, &other_ip) {
                    "duplicate"
                } else if host == 0 || other_host == 0 {
                    "overlapping"
                } else if host == other_host && ip.is_empty() != other_ip.is_empty() {
                    "dangerously ambiguous"
                } else {
                    continue;
                };
                all.push(format!("{at}: {what} port definition with {other}"));
            }
            others.push((at, port));
        }
    });
    let mut names: HashMap<&str, String> = HashMap::new();
    containers(spec, path, |container, at| {
        for (index, port) in items(&container["ports"]).iter().enumerate() {
            let (at, name) = (at.child("ports"), text(&port["name"]));
            let at = at.index(index).to_string();
            if name.is_empty() {
                continue;
            }
            if let Some(other) = names.get(name) {
                let name = quote(name);
                all.push(format!(
                    "{at}: duplicate port name {name} with {other}, services and probes that select ports by name will use {other}"
                ));
            } else {
                names.insert(name, at);
            }
        }
    });
}

/// A file's path and its source.
type File = (String, String);

fn shown((path, source): &File) -> String {
    match source.as_str() {
        "" => quote(path),
        source => format!("{} ({source})", quote(path)),
    }
}

/// The files of a volume so far.
#[derive(Default)]
struct Files {
    all: Vec<File>,
    by_path: BTreeMap<String, Vec<usize>>,
}

impl Files {
    fn add(&mut self, file: File) {
        self.by_path
            .entry(file.0.clone())
            .or_default()
            .push(self.all.len());
        self.all.push(file);
    }

    /// The files at, above or below a path, in the order in which they were added.
    fn overlapping(&self, path: &str) -> impl Iterator<Item = &File> {
        let above = path.match_indices('/').map(|(end, _)| &path[..end]);
        let above = above.chain([path]).filter_map(|it| self.by_path.get(it));
        // `0` follows `/`.
        let below = self.by_path.range(format!("{path}/")..format!("{path}0"));
        let mut found = Vec::from_iter(above.chain(below.map(|(_, it)| it)).flatten());
        found.sort_unstable();
        found.into_iter().map(|index| &self.all[*index])
    }
}

/// Warns about overlapping paths in a volume.
fn overlaps(volume: &Value, all: &mut Vec<String>) {
    let name = quote(text(&volume["name"]));
    let files = |source: &Value, from: &str| -> Vec<File> {
        let files = items(&source["items"]).iter();
        files
            .map(|file| (text(&file["path"]).to_owned(), from.to_owned()))
            .collect()
    };
    let report = |files: Vec<File>, known: &mut Files, what: &str, all: &mut Vec<String>| {
        for (path, source) in files {
            let file = (path.trim_end_matches('/').to_owned(), source);
            if file.0.is_empty() || file.0.len() > MAX_PATH || all.len() >= MAX_WARNINGS {
                continue;
            }
            for other in known.overlapping(&file.0).take(MAX_WARNINGS) {
                let (file, other) = (shown(&file), shown(other));
                all.push(format!(
                    "volume {name} ({what}): overlapping paths: {file} with {other}"
                ));
            }
            known.add(file);
        }
    };
    let given_name = |kind: &str, of: &Value, field: &str| {
        let name: String = text(&of[field]).chars().take(MAX_NAME).collect();
        format!("{kind} {}", quote(&name))
    };
    for (field, source) in map(volume) {
        let what = match field.as_str() {
            "configMap" => given_name("ConfigMap", source, "name"),
            "secret" => given_name("Secret", source, "secretName"),
            "downwardAPI" => "DownwardAPI".to_owned(),
            _ => continue,
        };
        report(files(source, ""), &mut Files::default(), &what, all);
    }
    let mut known = Files::default();
    for source in items(&volume["projected"]["sources"]) {
        if source.as_object().is_none_or(serde_json::Map::is_empty) {
            all.push(format!("volume {name} (Projected) has no sources provided"));
        }
        let (map, secret) = (&source["configMap"], &source["secret"]);
        let (token, bundle) = (
            &source["serviceAccountToken"],
            &source["clusterTrustBundle"],
        );
        let certificate = &source["podCertificate"];
        let found = if is_set(&map["items"]) {
            files(map, &given_name("ConfigMap", map, "name"))
        } else if is_set(&secret["items"]) {
            files(secret, &given_name("Secret", secret, "name"))
        } else if is_set(&source["downwardAPI"]["items"]) {
            files(&source["downwardAPI"], "DownwardAPI")
        } else if is_set(token) {
            vec![(
                text(&token["path"]).to_owned(),
                "ServiceAccountToken".to_owned(),
            )]
        } else if is_set(bundle) {
            let field = if is_set(&bundle["name"]) {
                "name"
            } else {
                "signerName"
            };
            let of = given_name("ClusterTrustBundle", bundle, field);
            vec![(text(&bundle["path"]).to_owned(), of)]
        } else {
            let parts = [
                ("certificateChainPath", "PodCertificate chain"),
                ("keyPath", "PodCertificate key"),
                ("credentialBundlePath", "PodCertificate credential bundle"),
            ];
            let parts =
                parts.map(|(field, what)| (text(&certificate[field]).to_owned(), what.to_owned()));
            parts
                .into_iter()
                .filter(|(path, _)| !path.is_empty())
                .collect()
        };
        report(found, &mut known, "Projected", all);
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
