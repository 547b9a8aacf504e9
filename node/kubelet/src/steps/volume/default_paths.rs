//! Events for pods that expect the kubelet's files at their default paths, when they are elsewhere. Drivers would wait
//! for ever, and log shippers would ship nothing.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use k8s_openapi::api::core::v1::Pod;
use reconcile::events::EventType;

use crate::base::pod::PodExt as _;
use crate::state::log_links;
use crate::state::shared::Shared;
use crate::steps::csi::DEFAULT_ROOT;

const DEFAULT_POD_LOGS: &str = "/var/log/pods";

pub(super) fn warn_of_mismatch(shared: &Shared, pod: &Pod) {
    let volumes = pod.spec().volumes.iter().flatten();
    let mut paths = volumes.filter_map(|it| Some(Path::new(&it.host_path.as_ref()?.path)));
    let warn = |reason, message: String| {
        shared
            .events
            .pod(pod, None, EventType::Warning, reason, message)
    };
    let (root, logs) = (&shared.config.root_dir, &shared.config.pod_logs_dir);
    if paths.clone().any(|it| it.starts_with(DEFAULT_ROOT)) && differs(DEFAULT_ROOT, root) {
        let message = format!(
            "The pod mounts {DEFAULT_ROOT}, but the kubelet's root directory is {}: use that path in the manifest, or \
             make {DEFAULT_ROOT} a symlink to it",
            root.display()
        );
        warn("KubeletRootMismatch", message);
    }
    let of_shippers = ["/var/log", DEFAULT_POD_LOGS, log_links::DEFAULT_DIRECTORY].map(Path::new);
    if paths.any(|it| of_shippers.contains(&it)) && differs(DEFAULT_POD_LOGS, logs) {
        let message = format!(
            "The logs of this node's pods are in {}, not in {DEFAULT_POD_LOGS}",
            logs.display()
        );
        warn("PodLogsMismatch", message);
    }
}

fn differs(default: &str, actual: &Path) -> bool {
    let identity = |path: &Path| path.metadata().ok().map(|it| (it.dev(), it.ino()));
    identity(Path::new(default)) != identity(actual)
}
