//! What a pull does differently on a node of a local cluster: the host's settings, and loaded images.

use std::path::{Path, PathBuf};

use super::hosts::{self, Endpoint};
use crate::image::Error;
use crate::image::digest::Digest;
use crate::image::local_host::HostThread;
use crate::image::reference::{Reference, Version};
use crate::image::store::Store;

/// Where containerd, Docker and Podman have their registry settings.
const HOST_DIRECTORIES: [&str; 3] = [
    "/etc/containerd/certs.d",
    "/etc/docker/certs.d",
    "/etc/containers/certs.d",
];

/// The cluster's mirrors of a registry, and then its endpoints in the node's settings, or else in the host's.
pub(super) async fn endpoints(
    thread: &HostThread,
    directory: Option<&Path>,
    registry: &str,
) -> Result<Vec<Endpoint>, Error> {
    let mut configured = hosts::endpoints(directory, registry)?;
    if configured == hosts::own(registry) {
        let directory = directory.map(Path::to_owned);
        let registry = registry.to_owned();
        let read = async move { endpoints_of_host(directory, &registry) };
        configured = thread.run(read).await??;
    }
    let mirrors = &thread.host.mirrors;
    let urls = mirrors.get(registry).or_else(|| mirrors.get("*"));
    let mut endpoints = Vec::new();
    for url in urls.into_iter().flatten() {
        endpoints.extend(hosts::mirror(url, registry)?);
    }
    endpoints.extend(configured);
    Ok(endpoints)
}

/// The image that was loaded under this name, if its tag is `latest`. Pods pull that tag by default.
pub(super) fn loaded_latest(store: &Store, reference: &Reference) -> Option<Digest> {
    let is_latest = matches!(&reference.version, Version::Tag(tag) if tag == "latest");
    if !is_latest || store.named(reference).is_none() {
        return None;
    }
    store.table().imported_as(&reference.to_string()).cloned()
}

fn endpoints_of_host(directory: Option<PathBuf>, registry: &str) -> Result<Vec<Endpoint>, Error> {
    let mut endpoints = Vec::new();
    for directory in directory
        .into_iter()
        .chain(HOST_DIRECTORIES.map(PathBuf::from))
    {
        endpoints = hosts::endpoints(Some(&directory), registry)?;
        if endpoints != hosts::own(registry) {
            for endpoint in &mut endpoints {
                endpoint.has_files_on_host = true;
            }
            break;
        }
    }
    Ok(endpoints)
}
