//! User namespaces: validates a pod's ID mappings, and adapts a container's spec to them.

use proto::cri::{ContainerConfig, IdMapping, NamespaceMode, PodSandboxConfig};

use super::mounts::namespaces;
use crate::spec::{IdMap, IdRange, Source, Spec};

/// The group that owns terminals.
const TTY: u32 = 5;

/// Why ID mappings are invalid. The fields named `kind` are `UID` or `GID`.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("user namespace mode NODE takes no ID mappings")]
    MappedNode,
    #[error("user namespace mode {0} is not supported")]
    Mode(&'static str),
    #[error("the container's user namespace differs from its pod's")]
    Container,
    #[error("the ID mappings of mount {0:?} differ from its pod's")]
    Mount(String),
    #[error("the {kind} mapping must start at ID 0")]
    Start { kind: &'static str },
    #[error("the {kind} mapping has an invalid length")]
    Length { kind: &'static str },
    #[error("expected one {kind} mapping, got {count}")]
    Count { kind: &'static str, count: usize },
}

/// The mappings of a pod's user namespace; `None` if it uses the host's.
///
/// # Errors
///
/// If they are not one range each that starts at ID 0, which is all that CRI runtimes support.
pub(crate) fn of_pod(pod: &PodSandboxConfig) -> Result<Option<IdMap>, Error> {
    let Some(options) = namespaces(pod).userns_options else {
        return Ok(None);
    };
    match options.mode() {
        NamespaceMode::Node if options.uids.is_empty() && options.gids.is_empty() => Ok(None),
        NamespaceMode::Node => Err(Error::MappedNode),
        NamespaceMode::Pod => parse(&options.uids, &options.gids).map(Some),
        mode => Err(Error::Mode(mode.as_str_name())),
    }
}

/// Checks that a container and its mounts use no other mappings than their pod.
///
/// # Errors
///
/// If they do.
pub(crate) fn check(pod: &PodSandboxConfig, config: &ContainerConfig) -> Result<(), Error> {
    let map = of_pod(pod)?;
    let options = super::security(config).namespace_options;
    if let Some(own) = options.and_then(|options| options.userns_options) {
        let own = match own.mode() {
            NamespaceMode::Node => None,
            _ => Some(parse(&own.uids, &own.gids)?),
        };
        if own != map {
            return Err(Error::Container);
        }
    }
    for mount in &config.mounts {
        let is_mapped = !mount.uid_mappings.is_empty() || !mount.gid_mappings.is_empty();
        if is_mapped && Some(parse(&mount.uid_mappings, &mount.gid_mappings)?) != map {
            return Err(Error::Mount(mount.container_path.clone()));
        }
    }
    Ok(())
}

/// Puts a container into its pod's user namespace.
pub(super) fn apply(spec: &mut Spec, map: IdMap) {
    spec.process.user_namespace = Some(map);
    // Mount options are parsed in the host's namespace, where init mounts.
    for mount in &mut spec.mounts {
        if let Source::New { kind, options, .. } = &mut mount.source
            && kind == "devpts"
        {
            let group = map.gids.to_host(TTY).unwrap_or(map.gids.host);
            *options = options.replace(&format!("gid={TTY}"), &format!("gid={group}"));
        }
    }
}

fn parse(uids: &[IdMapping], gids: &[IdMapping]) -> Result<IdMap, Error> {
    let range = |kind: &'static str, mappings: &[IdMapping]| match mappings {
        [only] if only.container_id != 0 => Err(Error::Start { kind }),
        [only] if only.length == 0 || only.host_id.checked_add(only.length).is_none() => {
            Err(Error::Length { kind })
        }
        [only] => Ok(IdRange {
            host: only.host_id,
            length: only.length,
        }),
        _ => Err(Error::Count {
            kind,
            count: mappings.len(),
        }),
    };
    Ok(IdMap {
        uids: range("UID", uids)?,
        gids: range("GID", gids)?,
    })
}
