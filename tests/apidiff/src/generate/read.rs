//! The scenario of get, list and watch requests.

use serde_json::json;

use super::write::MERGE_PATCH;
use super::{Builder, JSON, PROTOBUF, TABLE, YAML};
use crate::episode::{Body, Step};

const LABEL_SELECTORS: &[&str] = &[
    "tier=a",
    "tier==b",
    "tier!=a",
    "tier in (a,b)",
    "tier notin (a)",
    "tier",
    "!tier",
    "rank>1",
    "rank<2,tier",
    "tier=",
    " tier = a ",
    "tier in ()",
    "tier in (a",
    "tier=a b",
    "a/b/c=d",
    "rank>a",
    "tier=-a",
    "=a",
    "tier,",
    "tier in a",
    "!tier=a",
];

/// Field selectors that every kind supports, or none.
const FIELD_SELECTORS: &[&str] = &[
    "metadata.name=NAME",
    "metadata.name==NAME",
    "metadata.name!=NAME",
    "metadata.name=none",
    "metadata.name=",
    "metadata.name=a/b",
    "metadata.namespace=NAMESPACE",
    "metadata.namespace!=NAMESPACE",
    "metadata.namespace=",
    "metadata.name=NAME,metadata.name=none",
    "metadata.name",
    "a=b",
    "spec.nodeName=node",
    "metadata.name=a\\b",
    ",",
    "metadata.name=a=b",
    "metadata.uid=a",
];

const VERSIONS: &[&str] = &[
    "resourceVersion=0",
    "resourceVersion=",
    "resourceVersion=$first",
    "resourceVersion=$listed",
    "resourceVersion=a",
    "resourceVersion=-1",
    "resourceVersion=$first&resourceVersionMatch=Exact",
    "resourceVersion=$listed&resourceVersionMatch=Exact",
    "resourceVersion=$first&resourceVersionMatch=NotOlderThan",
    "resourceVersion=0&resourceVersionMatch=NotOlderThan",
    "resourceVersion=0&resourceVersionMatch=Exact",
    "resourceVersionMatch=Exact",
    "resourceVersion=$first&resourceVersionMatch=a",
    "sendInitialEvents=true",
    "resourceVersion=1&resourceVersionMatch=Exact",
    "resourceVersion=999999999",
    "resourceVersion=999999999&resourceVersionMatch=Exact",
];

const WATCH_STARTS: &[&str] = &[
    "",
    "resourceVersion=0",
    "resourceVersion=$first",
    "resourceVersion=$first",
    "resourceVersion=$first",
    "resourceVersion=$first&allowWatchBookmarks=true",
    "resourceVersion=$listed",
    "resourceVersion=a",
    "sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true",
    "sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true&resourceVersion=$first",
    "sendInitialEvents=true&resourceVersionMatch=NotOlderThan",
    "sendInitialEvents=false&resourceVersionMatch=NotOlderThan",
    "sendInitialEvents=false&resourceVersionMatch=NotOlderThan&resourceVersion=$first",
    "sendInitialEvents=true",
    "resourceVersionMatch=NotOlderThan&resourceVersion=$first",
    "sendInitialEvents=true&resourceVersionMatch=Exact",
    "limit=1",
    "continue=a",
    "allowWatchBookmarks=true",
    "resourceVersion=-1",
    "resourceVersion=999999999",
];

/// Creates a few objects with a short history, then reads them in many ways.
pub(super) fn reads(b: &mut Builder) {
    let mut paths = Vec::new();
    for (suffix, tier, rank) in [
        ("b", "a", "1"),
        ("a", "b", "2"),
        ("d", "a", "3"),
        ("c", "", "0"),
    ] {
        let mut object = b.sample(suffix);
        object["metadata"]["labels"]["rank"] = rank.into();
        if !tier.is_empty() {
            object["metadata"]["labels"]["tier"] = tier.into();
        }
        let path = b.path_of(&object);
        b.push(b.create(&object));
        if !object["status"].is_null() && b.target.has("status") {
            let step = Step::new("patch/status", "PATCH", &format!("{path}/status")).about(&path);
            b.push(step.body(
                MERGE_PATCH,
                Body::Value(json!({"status": object["status"]})),
            ));
        }
        paths.push(path);
    }
    let relabel = json!({"metadata": {"labels": {"tier": "b"}}});
    let step = Step::new("patch", "PATCH", &paths[0]).about(&paths[0]);
    b.push(step.body(MERGE_PATCH, Body::Value(relabel)));
    b.push(Step::new("delete", "DELETE", &paths[2]).about(&paths[2]));
    // A consistent list brings the watch cache up to date, so that resourceVersion=0 is not stale below.
    b.push(b.select("list", "GET", ""));
    let mut watches = if b.target.has_controller() { 0 } else { 3 };
    for _ in 0..14 {
        let path = &paths[b.below(paths.len())];
        match b.below(10) {
            0 | 1 => get(b, path),
            2..5 if watches > 0 => {
                watches -= 1;
                watch(b, path);
            }
            // Whether a cluster-scoped list has another page depends on other episodes.
            5 if b.target.namespaced => pages(b, path),
            _ => list(b, path),
        }
    }
    let delete = selection(b, "deletecollection", &paths[1]);
    if delete.path == b.collection {
        let delete = representation(
            b,
            Step {
                method: "DELETE",
                ..delete
            },
            "List",
        );
        b.push(delete.about(&paths[1]).param("dryRun=All"));
    }
}

fn get(b: &mut Builder, object: &str) {
    let subresource = match b.word(&["", "", "status", "scale"]) {
        name if b.target.has(name) => format!("/{name}"),
        _ => String::new(),
    };
    let step = Step::new(
        &format!("get{subresource}"),
        "GET",
        &format!("{object}{subresource}"),
    );
    let step = step.about(object).param(b.sometimes(3, &VERSIONS[..7]));
    let step = representation(b, step, "");
    b.push(step);
}

fn list(b: &mut Builder, object: &str) {
    let mut step = selection(b, "list", object);
    // The controller's writes make older versions of its objects differ from run to run.
    if !b.target.has_controller() {
        step = step.param(b.sometimes(3, VERSIONS));
    }
    let odd = [
        "limit=0",
        "limit=-1",
        "limit=a",
        "limit=",
        "timeoutSeconds=a",
        "timeoutSeconds=30",
        "continue=a",
        "continue=e30",
        "watch=false",
        "watch=0",
        "allowWatchBookmarks=true",
    ];
    let step = step.param(b.sometimes(6, &odd));
    let step = representation(b, step, "List");
    b.push(step);
}

fn pages(b: &mut Builder, object: &str) {
    let step = if b.one_in(2) {
        b.select("list", "GET", "")
    } else {
        selection(b, "list", object)
    };
    let step = Step {
        path: b.collection.clone(),
        ..step
    }
    .param(b.word(&["limit=1", "limit=2", "limit=3"]));
    let first = step.clone().param(b.sometimes(
        3,
        &[
            "resourceVersion=0",
            "resourceVersion=$listed",
            "resourceVersion=$first&resourceVersionMatch=NotOlderThan",
        ],
    ));
    let first = representation(b, first, "List");
    b.push(first);
    let versions = [
        "resourceVersion=0",
        "resourceVersion=$first",
        "resourceVersion=$first&resourceVersionMatch=Exact",
    ];
    let next = step
        .param("continue=$continue")
        .param(b.sometimes(6, &versions));
    b.push(next);
}

fn watch(b: &mut Builder, object: &str) {
    let mut step = selection(b, "watch", object);
    if b.one_in(8) {
        let prefix = crate::target::group_version_path(&b.target.api_version);
        let path = if b.one_in(2) {
            object
        } else {
            step.path.as_str()
        };
        step.path = path.replacen(&prefix, &format!("{prefix}/watch"), 1);
    } else {
        step = step.param(b.word(&["watch=true", "watch=true", "watch=1", "watch=", "watch=yes"]));
    }
    let step = step.param("timeoutSeconds=1").param(b.word(WATCH_STARTS));
    let step = representation(b, step, "");
    b.push(step);
}

/// A request for the collection, with random selectors.
fn selection(b: &mut Builder, verb: &str, object: &str) -> Step {
    let labels = b.sometimes(3, LABEL_SELECTORS);
    let mut step = b.select(verb, "GET", labels);
    if b.target.namespaced && b.one_in(6) {
        let selector = format!("labelSelector=episode={}", b.name);
        step = Step::new(verb, "GET", &b.target.collection("")).param(&selector);
    }
    let own = own_fields(&b.target.kind);
    let fields = if !own.is_empty() && b.one_in(2) {
        b.word(own)
    } else {
        b.sometimes(3, FIELD_SELECTORS)
    };
    if fields.is_empty() {
        return step;
    }
    let name = object.rsplit('/').next().unwrap_or_default();
    let fields = fields.replace("NAMESPACE", &b.name).replace("NAME", name);
    step.param(&format!("fieldSelector={fields}"))
}

fn own_fields(kind: &str) -> &'static [&'static str] {
    match kind {
        "Pod" => &[
            "spec.nodeName=",
            "spec.host=node",
            "status.phase=Running",
            "status.phase!=Pending",
            "spec.restartPolicy=Always",
            "spec.schedulerName=default-scheduler",
            "spec.serviceAccountName=a",
            "spec.hostNetwork=false",
            "status.podIP=",
            "status.podIPs=",
            "status.nominatedNodeName=",
        ],
        "Event" => &[
            "involvedObject.name=a",
            "involvedObject.kind=Pod",
            "involvedObject.uid=u",
            "regarding.name=a",
            "regarding.fieldPath=",
            "reason=Failed",
            "type=Warning",
            "source=kubelet",
            "reportingComponent=example.com/a",
            "reportingController=example.com/a",
        ],
        "Secret" => &["type=Opaque", "type!=Opaque"],
        "Service" => &["spec.type=ClusterIP", "spec.clusterIP=None"],
        "Namespace" => &["status.phase=Active", "name=NAME"],
        "Node" => &["spec.unschedulable=true", "spec.unschedulable=false"],
        "ReplicaSet" | "ReplicationController" => &["status.replicas=0", "status.replicas=2"],
        "Job" | "CronJob" | "StatefulSet" => &["status.successful=0", "status.successful=1"],
        "PersistentVolume" | "PersistentVolumeClaim" => &["name=NAME"],
        "CertificateSigningRequest" | "ClusterTrustBundle" => {
            &["spec.signerName=example.test/signer", "spec.signerName="]
        }
        "PodCertificateRequest" => &["spec.signerName=a", "spec.podName=a", "spec.nodeName=a"],
        "ResourceSlice" => &[
            "spec.nodeName=node",
            "spec.driver=example.com",
            "spec.pool.name=a",
        ],
        "Widget" => &[
            "spec.color=red",
            "spec.replicas=3",
            "spec.paused=true",
            "spec.paused=",
            "spec.ratio=1",
        ],
        _ => &[],
    }
}

/// Requests a random encoding and view. `list` is the suffix of the metadata kind.
fn representation(b: &mut Builder, step: Step, list: &str) -> Step {
    let version = b.word(&["v1", "v1", "v1", "v1beta1"]);
    let metadata = format!(";as=PartialObjectMetadata{list};v={version};g=meta.k8s.io");
    let step = step.param(b.sometimes(16, &["pretty=true", "pretty=1", "pretty=a"]));
    match b.below(12) {
        0 => step.header("accept", YAML),
        1 | 2 => step.header("accept", &format!("{PROTOBUF},{JSON}")),
        3..6 => {
            let include = [
                "includeObject=None",
                "includeObject=Object",
                "includeObject=Metadata",
                "includeObject=a",
            ];
            let step = step.header("accept", &TABLE.replace("v1", version));
            step.param(b.sometimes(2, &include))
        }
        6 | 7 => step.header(
            "accept",
            &format!("{}{metadata}", b.word(&[JSON, PROTOBUF, YAML])),
        ),
        _ => step,
    }
}
