//! One object's life on the node: it is created, acted on, applied again, read and deleted.

use std::collections::HashSet;
use std::fs;
use std::time::{Duration, Instant};

use harness::DEADLINE;
use serde_json::json;

use crate::api::Response;
use crate::devices;
use crate::kinds::Kind;
use crate::node::{NAMESPACE, Node};

/// How long controllers and the kubelet may work on an object before it is deleted. A pod with thousands of
/// containers keeps them busy for longer.
const WORK_LIMIT: Duration = Duration::from_secs(3);
/// What controllers create for an object, owners first.
const DEPENDENTS: [(&str, &str); 6] = [
    ("apis/apps/v1", "replicasets"),
    ("apis/batch/v1", "jobs"),
    ("apis/apps/v1", "controllerrevisions"),
    ("api/v1", "pods"),
    ("api/v1", "persistentvolumeclaims"),
    ("apis/resource.k8s.io/v1", "resourceclaims"),
];

#[derive(Debug, thiserror::Error)]
pub(crate) enum Fault {
    #[error("the server died")]
    Died,
    #[error("the server panicked: {0}")]
    Panic(String),
    #[error("/livez failed")]
    Livez,
    #[error("the unrelated Deployment failed to roll out")]
    Bystander,
    #[error("a request failed: {0:?}")]
    Request(#[from] reqwest::Error),
    #[error("the {0} client failed to read a response: {1}")]
    Unreadable(&'static str, String),
    #[error("{0} could not be emptied")]
    Undeletable(String),
    #[error("a valid object was rejected: {0}")]
    Rejected(String),
    #[error("timed out waiting for {0}")]
    Timeout(&'static str),
    #[error("it costs {full:.0?} of CPU time, and {tenth:.0?} at a tenth of the size")]
    Superlinear { full: Duration, tenth: Duration },
}

pub(crate) struct Outcome {
    /// The response to the create.
    pub(crate) response: Response,
    /// The server's CPU time, without that for the clients and for the unrelated Deployment.
    pub(crate) cpu: Duration,
}

impl Outcome {
    pub(crate) fn is_stored(&self) -> bool {
        self.response.code == 201
    }
}

/// Measures an object's life. `inspect` runs while it is stored.
pub(crate) fn measure(
    node: &mut Node,
    kind: &Kind,
    object: &[u8],
    inspect: impl FnOnce(&mut Node) -> Result<(), Fault>,
) -> Result<Outcome, Fault> {
    let start = node.cgroup.cpu_time();
    let response = node.editor.post(&kind.collection, object)?;
    if response.code != 201 {
        let cpu = node.cgroup.cpu_time() - start;
        return Ok(Outcome { response, cpu });
    }
    let name = response.json()["metadata"]["name"]
        .as_str()
        .unwrap()
        .to_owned();
    let path = format!("{}/{name}", kind.collection);
    devices::consume(node, &kind.name, &name)?;
    node.settle(WORK_LIMIT);
    node.editor.apply(&path, object)?;
    node.settle(WORK_LIMIT);
    let paused = node.cgroup.cpu_time();
    let inspected = inspect(node);
    let excluded = node.cgroup.cpu_time() - paused;
    remove(node, &path)?;
    for (group, resource) in DEPENDENTS {
        empty(node, &format!("/{group}/namespaces/{NAMESPACE}/{resource}"))?;
    }
    node.admin
        .delete(&format!("/api/v1/namespaces/{NAMESPACE}/events"))?;
    node.settle(DEADLINE);
    let cpu = node.cgroup.cpu_time() - start - excluded;
    inspected.map(|()| Outcome { response, cpu })
}

fn remove(node: &Node, path: &str) -> Result<(), Fault> {
    let deleted = node.admin.delete(path)?;
    if deleted.code != 200 || deleted.json()["metadata"]["finalizers"].is_array() {
        node.admin
            .merge(path, &json!({"metadata": {"finalizers": null}}))?;
        node.admin.delete(path)?;
    }
    Ok(())
}

pub(crate) fn empty(node: &Node, collection: &str) -> Result<(), Fault> {
    let start = Instant::now();
    while start.elapsed() < DEADLINE {
        let left = node.admin.list(collection)?;
        if left.is_empty() {
            return Ok(());
        }
        for metadata in left {
            remove(
                node,
                &format!("{collection}/{}", metadata["name"].as_str().unwrap()),
            )?;
        }
    }
    Err(Fault::Undeletable(collection.to_owned()))
}

/// Has both clients list the objects of a kind.
pub(crate) fn list(node: &mut Node, kind: &Kind) -> Result<(), Fault> {
    node.clients
        .iter_mut()
        .try_for_each(|it| it.read(kind, None))
}

/// The sorts of responses to a create that the clients have read: by status code, and by the magnitudes of the number
/// of warnings and of the size.
#[derive(Default)]
pub(crate) struct Read(HashSet<(u16, Option<u32>, Option<u32>)>);

impl Read {
    /// Has both clients repeat a create, if its response is of a new sort.
    pub(crate) fn repeat(
        &mut self,
        node: &mut Node,
        kind: &Kind,
        object: &[u8],
        response: &Response,
    ) -> Result<(), Fault> {
        let sort = (
            response.code,
            response.warnings.checked_ilog2(),
            response.body.len().checked_ilog10(),
        );
        if !self.0.insert(sort) {
            return Ok(());
        }
        let file = node.machine.directory().join("object.json");
        fs::write(&file, object).unwrap();
        node.clients
            .iter_mut()
            .try_for_each(|it| it.read(kind, Some(&file)))
    }
}
