//! The warning for a pod that writes to the host's files from a node of a local cluster without private files.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use apiserver::admission::{Lookup, Operation, Plugin, Request};
use apiserver::fault::Result;
use reconcile::call::{array, text};
use serde_json::Value;

/// Exists only on such a node, and lists the paths that need no warning.
const UNSHARED: &str = "/run/node/unshared.json";

/// Adds the warning to another plugin that handles creations and updates, since the API server takes only one.
#[derive(Debug)]
struct SharedFiles<P> {
    inner: P,
    unshared: Vec<PathBuf>,
}

/// Tells the server on this node that all but these paths are the host's.
pub(crate) fn announce(unshared: &[PathBuf]) -> io::Result<()> {
    fs::write(UNSHARED, serde_json::to_vec(unshared)?)
}

/// The plugin, with the warning if this machine is such a node.
pub(crate) fn with_warning(inner: impl Plugin + 'static) -> Arc<dyn Plugin> {
    match serde_json::from_slice(&fs::read(UNSHARED).unwrap_or_default()) {
        Ok(unshared) => Arc::new(SharedFiles { inner, unshared }),
        Err(_) => Arc::new(inner),
    }
}

/// The paths of its node that a pod, the pods of a workload, or the users of a PersistentVolume can write to.
pub(crate) fn writable_paths<'a>(kind: &str, object: &'a Value) -> BTreeSet<&'a Path> {
    let spec = &object["spec"];
    let paths = match kind {
        "PersistentVolume" => vec![text(spec, "/hostPath/path"), text(spec, "/local/path")],
        "Pod" => of_pod(spec),
        "CronJob" => of_pod(&spec["jobTemplate"]["spec"]["template"]["spec"]),
        _ => of_pod(&spec["template"]["spec"]),
    };
    let paths = paths.into_iter().map(Path::new);
    paths.filter(|it| it.is_absolute()).collect()
}

impl<P: Plugin> Plugin for SharedFiles<P> {
    fn name(&self) -> &'static str {
        self.inner.name()
    }

    fn handles(&self, operation: Operation) -> bool {
        self.inner.handles(operation)
    }

    fn accepts_excerpts(&self) -> bool {
        self.inner.accepts_excerpts()
    }

    fn admit(&self, request: &Request<'_>, object: &mut Value, lookup: &dyn Lookup) -> Result<()> {
        self.inner.admit(request, object, lookup)
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        lookup: &dyn Lookup,
    ) -> Result<()> {
        if let Some(object) = object.filter(|_| request.subresource.is_empty()) {
            let before = writable_paths(request.kind, request.previous());
            for path in writable_paths(request.kind, object).difference(&before) {
                if !self.unshared.iter().any(|it| path.starts_with(it)) {
                    request.warn(format!(
                        "pods will write to {} on the host itself, which all nodes share; `pintle cluster edit \
                         NAME --private-files` gives each node its own",
                        path.display()
                    ));
                }
            }
        }
        self.inner.validate(request, object, lookup)
    }
}

fn of_pod(spec: &Value) -> Vec<&str> {
    let is_written = |volume: &&Value| {
        let containers = array(spec, "/containers")
            .iter()
            .chain(array(spec, "/initContainers"));
        let mut mounts = containers.flat_map(|it| array(it, "/volumeMounts"));
        mounts.any(|it| it["name"] == volume["name"] && it["readOnly"] != true)
    };
    let volumes = array(spec, "/volumes").iter().filter(is_written);
    volumes.map(|it| text(it, "/hostPath/path")).collect()
}
