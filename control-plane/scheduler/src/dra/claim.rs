//! The scheduler's view of a ResourceClaim.

use api::unstructured::{items, text};
use reconcile::informer::Key;
use serde_json::Value;

use super::slice::{Nodes, amounts};
use crate::view::resources::Amounts;

/// Marks the claim that the scheduler creates for a pod's extended resources.
pub(crate) const EXTENDED_ANNOTATION: &str = "resource.kubernetes.io/extended-resource-claim";

/// A ResourceClaim.
#[derive(Debug)]
pub(crate) struct Claim {
    pub(crate) key: Key,
    /// Empty for a claim that is yet to be created.
    pub(crate) uid: String,
    pub(crate) is_extended: bool,
    pub(crate) status: Value,
    /// The UID of its controller.
    pub(crate) owner: String,
    pub(super) is_deleting: bool,
    /// For each request, its alternatives in the order of preference.
    pub(super) requests: Vec<Vec<Request>>,
    pub(super) constraints: Vec<Value>,
    pub(super) config: Vec<Value>,
    /// Where its allocation can be used.
    pub(super) nodes: Nodes,
}

/// An exact request, or a subrequest.
#[derive(Debug)]
pub(super) struct Request {
    /// `request`, or `request/subrequest`.
    pub(super) name: String,
    pub(super) class: String,
    /// `None` for all matching devices.
    pub(super) count: Option<usize>,
    pub(super) is_admin: bool,
    pub(super) selectors: Vec<Value>,
    pub(super) tolerations: Vec<Value>,
    pub(super) capacity: Amounts,
    /// The field that this scheduler cannot honor.
    pub(super) unsupported: Option<&'static str>,
}

impl Claim {
    pub(crate) fn read(object: &Value) -> Self {
        let (metadata, devices) = (&object["metadata"], &object["spec"]["devices"]);
        let owner = items(&metadata["ownerReferences"])
            .iter()
            .find(|it| it["controller"] == true);
        Self {
            key: Key {
                namespace: text(&metadata["namespace"]).to_owned(),
                name: text(&metadata["name"]).to_owned(),
            },
            uid: text(&metadata["uid"]).to_owned(),
            is_extended: metadata["annotations"][EXTENDED_ANNOTATION] == "true",
            status: object["status"].clone(),
            owner: owner.map_or("", |it| text(&it["uid"])).to_owned(),
            is_deleting: !metadata["deletionTimestamp"].is_null(),
            requests: items(&devices["requests"])
                .iter()
                .map(alternatives)
                .collect(),
            constraints: items(&devices["constraints"]).to_vec(),
            config: items(&devices["config"]).to_vec(),
            nodes: Nodes::read(&object["status"]["allocation"]).unwrap_or(Nodes::All),
        }
    }

    /// `status.allocation`, or null.
    pub(crate) fn allocation(&self) -> &Value {
        &self.status["allocation"]
    }

    /// How many consumers it is reserved for besides this pod.
    pub(super) fn other_consumers(&self, pod: &str) -> usize {
        items(&self.status["reservedFor"])
            .iter()
            .filter(|it| it["uid"] != pod)
            .count()
    }
}

impl Request {
    fn read(name: String, request: &Value) -> Self {
        let mode = text(&request["allocationMode"]);
        let count = request["count"].as_u64().unwrap_or(1).max(1);
        Self {
            name,
            class: text(&request["deviceClassName"]).to_owned(),
            count: (mode != "All").then_some(usize::try_from(count).unwrap_or(usize::MAX)),
            is_admin: request["adminAccess"] == true,
            selectors: items(&request["selectors"]).to_vec(),
            tolerations: items(&request["tolerations"]).to_vec(),
            capacity: amounts(&request["capacity"]["requests"]),
            unsupported: match mode {
                "" | "ExactCount" | "All" => request
                    .get("derivedAttributes")
                    .map(|_| "derivedAttributes"),
                _ => Some("allocationMode"),
            },
        }
    }

    /// Whether a constraint or a configuration applies: its `requests` are empty, or name this one or its parent.
    pub(super) fn is_subject_to(&self, entry: &Value) -> bool {
        let (names, parent) = (items(&entry["requests"]), self.name.split('/').next());
        names.is_empty()
            || names
                .iter()
                .any(|it| *it == self.name || it.as_str() == parent)
    }

    /// The name without that of the parent, as in error messages.
    pub(super) fn short_name(&self) -> &str {
        self.name.rsplit('/').next().unwrap_or_default()
    }
}

/// The devices of an allocation.
pub(crate) fn results(allocation: &Value) -> &[Value] {
    items(&allocation["devices"]["results"])
}

fn alternatives(request: &Value) -> Vec<Request> {
    let name = text(&request["name"]);
    match items(&request["firstAvailable"]) {
        [] => vec![Request::read(name.to_owned(), &request["exactly"])],
        all => all
            .iter()
            .map(|it| Request::read(format!("{name}/{}", text(&it["name"])), it))
            .collect(),
    }
}
