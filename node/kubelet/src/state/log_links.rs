//! The links in `/var/log/containers`, from whose names log shippers take a container's pod, namespace and ID.

use std::{fs, io};

use k8s_openapi::api::core::v1::Pod;

use crate::base::config::LogLinks;
use crate::base::observed::RuntimeContainer;
use crate::base::pod::PodExt as _;
use crate::rules::sandbox;

pub(crate) const DEFAULT_DIRECTORY: &str = "/var/log/containers";
/// With `.log`, the longest name that a file can have.
const MAX_STEM: usize = 251;

impl LogLinks {
    /// Links a container's log, if it has one.
    pub(crate) fn ensure(&self, pod: &Pod, container: &RuntimeContainer) -> io::Result<()> {
        let (name, id) = (container.name(), &container.status.id);
        let log = sandbox::log_directory(&self.pod_logs, pod)
            .join(format!("{name}/{}.log", container.attempt()));
        let stem = format!("{}_{}_{name}-{id}", pod.name(), pod.namespace());
        let link = self.directory.join(format!("{stem:.MAX_STEM$}.log"));
        if link.is_symlink() || !log.exists() {
            return Ok(());
        }
        fs::create_dir_all(&self.directory)?;
        std::os::unix::fs::symlink(std::path::absolute(log)?, link)
    }

    /// Removes the links to logs that are gone. Those of another kubelet stay.
    pub(crate) fn prune(&self) -> io::Result<()> {
        let own = std::path::absolute(&self.pod_logs)?;
        for entry in fs::read_dir(&self.directory).into_iter().flatten() {
            let link = entry?.path();
            if !link.exists() && link.read_link().is_ok_and(|it| it.starts_with(&own)) {
                fs::remove_file(link)?;
            }
        }
        Ok(())
    }
}
