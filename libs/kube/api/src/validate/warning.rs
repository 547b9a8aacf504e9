//! API warnings (the `Warning` header) for objects that are valid but deprecated or suspect.

mod network;

use serde_json::Value;

pub(super) use self::network::ip;
use super::certificate::key_pair;
use super::{Subject, amounts, excerpts, name, pod};
use crate::status::field::Path;
use crate::status::text::quote;
use crate::unstructured::{int, is_set, items, map, text};

const CLASS: &str = "volume.beta.kubernetes.io/storage-class";
const OPTIONS: &str = "volume.beta.kubernetes.io/mount-options";
const MOUNTABLE: &str = "kubernetes.io/enforce-mountable-secrets";
const NAMES: &str = "Pod names and hostnames";
/// The completions and parallelism above which an indexed Job may fail to track its indexes.
const LARGE_JOB: (i64, i64) = (100_000, 10_000);

/// The warnings for a write; `old` is null on create.
#[must_use]
pub fn warnings(of: Subject<'_>, new: &Value, old: &Value) -> Vec<String> {
    excerpts::checked(of, new, old, |new, old| of_write(of, new, old))
}

fn of_write(of: Subject<'_>, new: &Value, old: &Value) -> Vec<String> {
    let mut all = Vec::new();
    if !of.part.is_empty() {
        match (of.group, of.kind, of.part) {
            ("", "Pod", "status") => {
                for addresses in ["podIPs[].ip", "hostIPs[].ip"] {
                    network::each(&new["status"], "status", addresses, ip, &mut all);
                }
            }
            ("", "Service", "status") | ("networking.k8s.io", "Ingress", "status") => {
                network::load_balancer(new, &mut all)
            }
            _ => {}
        }
        return all;
    }
    workload(of, new, old, &mut all);
    storage(of, new, old, &mut all);
    let (is_new, spec) = (old.is_null(), &new["spec"]);
    match (of.group, of.kind) {
        ("", "Endpoints") => network::endpoints(new, &mut all),
        ("", "Node") => node(new, &mut all),
        ("", "Secret") if new["type"] == "kubernetes.io/tls" => {
            let data = &new["data"];
            all.extend(key_pair::warning(
                text(&data["tls.crt"]),
                text(&data["tls.key"]),
            ));
        }
        ("", "Service") => network::service(new, &mut all),
        ("", "ServiceAccount") => {
            let is_annotated =
                |account: &Value| is_set(&account["metadata"]["annotations"][MOUNTABLE]);
            if is_annotated(new) && !is_annotated(old) {
                all.push(format!("metadata.annotations[{MOUNTABLE}]: deprecated in v1.32+; prefer separate namespaces to isolate access to mounted secrets"));
            }
        }
        ("discovery.k8s.io", "EndpointSlice") => network::endpoint_slice(new, is_new, &mut all),
        ("networking.k8s.io", "Ingress") if is_new => network::new_ingress(new, &mut all),
        ("networking.k8s.io", "NetworkPolicy") => network::policy(new, &mut all),
        ("resource.k8s.io", "ResourceSlice") => {
            let driver = text(&spec["driver"]);
            if driver != driver.to_lowercase() {
                all.push(format!("spec.driver: driver names should be lowercase; {} contains uppercase characters", quote(driver)));
            }
        }
        ("node.k8s.io", "RuntimeClass") => {
            let keys = map(&new["scheduling"]["nodeSelector"]);
            let reported = keys.filter_map(|(key, _)| label(key));
            all.extend(reported.map(|reason| format!("scheduling.nodeSelector: {reason}")));
        }
        _ => {}
    }
    all
}

/// Warns about pods, and about the kinds that have a pod template.
fn workload(of: Subject<'_>, new: &Value, old: &Value, all: &mut Vec<String>) {
    let is_new = old.is_null();
    let spec = &new["spec"];
    // An update repeats the warnings about a template only if it changes the spec.
    let is_other = match of.kind {
        "DaemonSet" => spec["template"] != old["spec"]["template"],
        _ => new["metadata"]["generation"] != old["metadata"]["generation"],
    };
    let named_like_pods = match (of.group, of.kind) {
        ("", "Pod") => Some("the Pod's hostname"),
        ("", "ReplicationController")
        | ("apps", "Deployment" | "ReplicaSet")
        | ("batch", "Job" | "CronJob") => Some(NAMES),
        _ => None,
    };
    if is_new && let Some(used) = named_like_pods {
        all.extend(pod::warnings::named(new, used));
    }
    let template = |template: &Value, at: &'static str, all: &mut Vec<String>| {
        if is_set(template) && (is_new || is_other) {
            all.extend(pod::warnings::of(template, &Path::new(at), true));
        }
    };
    match (of.group, of.kind) {
        ("", "Pod") if is_new => all.extend(pod::warnings::of(new, &Path::EMPTY, false)),
        ("", "PodTemplate") => template(&new["template"], "template", all),
        ("", "ReplicationController") | ("apps", "DaemonSet" | "Deployment" | "ReplicaSet") => {
            template(&spec["template"], "spec.template", all);
        }
        ("apps", "StatefulSet") => {
            template(&spec["template"], "spec.template", all);
            let path = Path::new("spec.volumeClaimTemplates");
            for (at, claim) in items(&spec["volumeClaimTemplates"]).iter().enumerate() {
                let at = path.index(at);
                let at = if is_new { at } else { at.child("Spec") };
                claim_spec(&claim["spec"], &at, all);
            }
            if int(&spec["revisionHistoryLimit"]) < 0 {
                all.push("spec.revisionHistoryLimit: a negative value retains all historical revisions; a value >= 0 is recommended".to_owned());
            }
        }
        ("batch", "Job") if is_new || is_other => {
            many(spec, "spec", all);
            template(&spec["template"], "spec.template", all);
        }
        ("batch", "CronJob") => {
            let job = &spec["jobTemplate"]["spec"];
            if is_new || is_other {
                many(job, "spec.jobTemplate.spec", all);
                template(&job["template"], "spec.jobTemplate.spec.template", all);
            }
            if !is_new && text(&spec["schedule"]).contains("TZ") {
                all.push("cannot use TZ or CRON_TZ in spec.spec.schedule, use timeZone instead, see https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/ for more details".to_owned());
            }
        }
        _ => {}
    }
}

/// Warns about volumes, claims and the kinds of `storage.k8s.io`.
fn storage(of: Subject<'_>, new: &Value, old: &Value, all: &mut Vec<String>) {
    let spec = &new["spec"];
    match (of.group, of.kind) {
        ("", "PersistentVolume") => volume(new, all),
        ("", "PersistentVolumeClaim") => {
            if is_set(&new["metadata"]["annotations"][CLASS]) {
                all.push(format!("metadata.annotations[{CLASS}]: deprecated since v1.8; use \"storageClassName\" attribute instead"));
            }
            claim_spec(spec, &Path::new("spec"), all);
        }
        ("storage.k8s.io", "StorageClass") => {
            for (at, one) in items(&new["allowedTopologies"]).iter().enumerate() {
                for (index, one) in items(&one["matchLabelExpressions"]).iter().enumerate() {
                    if let Some(reason) = label(text(&one["key"])) {
                        all.push(format!(
                            "allowedTopologies[{at}].matchLabelExpressions[{index}].key: {reason}"
                        ));
                    }
                }
            }
        }
        ("storage.k8s.io", "CSIDriver") => {
            let tokens = &spec["tokenRequests"];
            let is_unset = !is_set(&spec["serviceAccountTokenInSecrets"]);
            if is_unset && !items(tokens).is_empty() && *tokens != old["spec"]["tokenRequests"] {
                all.push("spec.serviceAccountTokenInSecrets is unset; if supported by this CSI driver, set to true to prevent possible logging of tokens in volume attributes".to_owned());
            }
        }
        ("storage.k8s.io", "CSIStorageCapacity") => {
            let (topology, path) = (&new["nodeTopology"], Path::new("nodeTopology"));
            term(topology, false, &path, all);
            for (key, _) in map(&topology["matchLabels"]) {
                if let Some(reason) = label(key) {
                    all.push(format!("nodeTopology.matchLabels.{key}: {reason}"));
                }
            }
        }
        _ => {}
    }
}

fn node(node: &Value, all: &mut Vec<String>) {
    let spec = &node["spec"];
    if is_set(&spec["configSource"]) {
        all.push("spec.configSource: the feature is removed".to_owned());
    }
    if is_set(&spec["externalID"]) {
        all.push(
            "spec.externalID: this field is deprecated, and is unused by Kubernetes".to_owned(),
        );
    }
    network::each(spec, "spec", "podCIDRs[]", network::cidr, all);
}

fn many(job: &Value, path: &str, all: &mut Vec<String>) {
    let (completions, parallelism) = (int(&job["completions"]), int(&job["parallelism"]));
    if job["completionMode"] == "Indexed" && completions > LARGE_JOB.0 && parallelism > LARGE_JOB.1
    {
        all.push(format!("{path}: In Indexed Jobs with a number of completions higher than 10^5 and a parallelism higher than 10^4, Kubernetes might not be able to track completedIndexes when a big number of indexes fail"));
    }
}

fn volume(volume: &Value, all: &mut Vec<String>) {
    let spec = &volume["spec"];
    for (key, reason) in [
        (
            CLASS,
            "deprecated since v1.8; use \"storageClassName\" attribute instead",
        ),
        (
            OPTIONS,
            "deprecated since v1.31; use \"mountOptions\" attribute instead",
        ),
    ] {
        if is_set(&volume["metadata"]["annotations"][key]) {
            all.push(format!("metadata.annotations[{key}]: {reason}"));
        }
    }
    if spec["persistentVolumeReclaimPolicy"] == "Recycle" {
        all.push("spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. Instead, the recommended approach is to use dynamic provisioning.".to_owned());
    }
    let path = Path::new("spec.nodeAffinity.required.nodeSelectorTerms");
    let terms = &spec["nodeAffinity"]["required"]["nodeSelectorTerms"];
    for (at, one) in items(terms).iter().enumerate() {
        term(one, false, &path.index(at), all);
    }
    for (field, shown, since) in [
        ("cephfs", "cephfs", "v1.28, non-functional in v1.31+"),
        (
            "photonPersistentDisk",
            "photonPersistentDisk",
            "v1.11, non-functional in v1.16+",
        ),
        ("scaleIO", "scaleIO", "v1.16, non-functional in v1.22+"),
        ("storageos", "storageOS", "v1.22, non-functional in v1.25+"),
        ("glusterfs", "glusterfs", "v1.25, non-functional in v1.26+"),
        ("rbd", "rbd", "v1.28, non-functional in v1.31+"),
    ] {
        if is_set(&spec[field]) {
            all.push(format!("spec.{shown}: deprecated in {since}"));
        }
    }
}

/// The deprecation message of a node label.
pub(super) fn label(key: &str) -> Option<&'static str> {
    Some(match key {
        "beta.kubernetes.io/arch" => "deprecated since v1.14; use \"kubernetes.io/arch\" instead",
        "beta.kubernetes.io/os" => "deprecated since v1.14; use \"kubernetes.io/os\" instead",
        "failure-domain.beta.kubernetes.io/region" => {
            "deprecated since v1.17; use \"topology.kubernetes.io/region\" instead"
        }
        "failure-domain.beta.kubernetes.io/zone" => {
            "deprecated since v1.17; use \"topology.kubernetes.io/zone\" instead"
        }
        "beta.kubernetes.io/instance-type" => {
            "deprecated since v1.17; use \"node.kubernetes.io/instance-type\" instead"
        }
        "app.kubernetes.io/created-by" => "deprecated since v1.9",
        "scheduler.alpha.kubernetes.io/preferAvoidPods" => {
            "deprecated since v1.22; use Taints and Tolerations instead"
        }
        "node-role.kubernetes.io/master" => "use \"node-role.kubernetes.io/control-plane\" instead",
        _ => return None,
    })
}

/// Warns about a node selector term. Its values are checked only if it is preferred.
pub(super) fn term(term: &Value, is_preferred: bool, path: &Path<'_>, all: &mut Vec<String>) {
    for (at, one) in items(&term["matchExpressions"]).iter().enumerate() {
        let path = path.child("matchExpressions");
        let (path, key) = (path.index(at), text(&one["key"]));
        if let Some(reason) = label(key) {
            all.push(format!("{}: {key} is {reason}", path.child("key")));
        }
        for (at, value) in items(&one["values"]).iter().map(text).enumerate() {
            for reason in name::label_value(value).iter().filter(|_| is_preferred) {
                let path = path.child("values");
                all.push(format!("{}: {value} is invalid, {reason}", path.index(at)));
            }
        }
    }
}

/// Warns about a fractional number of bytes.
pub(super) fn fraction(value: &Value, path: &Path<'_>, all: &mut Vec<String>) {
    let amount = amounts::amount(value);
    if amounts::is_fractional(&amount) {
        let amount = quote(&amount.to_string());
        all.push(format!(
            "{path}: fractional byte value {amount} is invalid, must be an integer"
        ));
    }
}

pub(super) fn claim_spec(spec: &Value, path: &Path<'_>, all: &mut Vec<String>) {
    for list in ["requests", "limits"] {
        let path = path.child("resources");
        let value = &spec["resources"][list]["storage"];
        fraction(value, &path.child(list).key("storage"), all);
    }
}
