//! Pod settings that depend on features of the container runtime: user namespaces and recursive read-only mounts.
//!
//! A runtime without a feature ignores its CRI fields, so the kubelet checks first. It does so only for pods that use
//! one.

mod user_namespace;

use std::{fs, io};

use k8s_openapi::api::core::v1::{
    NodeFeatures, NodeRuntimeHandler, NodeRuntimeHandlerFeatures, NodeStatus, Pod,
};
use proto::cri;

use crate::base::pod::{Member, PodExt as _};
use crate::host::cri::Cri;
use crate::state::shared::Shared;

/// Why a pod's runtime handler, or one of its features, cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("failed to get sandbox runtime: RuntimeClass {0:?}: {1}")]
    RuntimeClass(String, #[source] Box<kube::Error>),
    #[error("failed to get the runtime's features: {}", .0.message())]
    Features(#[source] tonic::Status),
    #[error("the container runtime does not support user namespaces (hostUsers: false)")]
    NoUserNamespaces,
    #[error("failed to allocate a user namespace: {0}")]
    AllocateUserNamespace(#[source] io::Error),
    #[error(transparent)]
    ReadUserNamespace(io::Error),
    #[error(
        "volume {0:?} requested recursive read-only, but the container runtime does not support it"
    )]
    NoRecursiveReadOnly(String),
}

/// Gives the sandbox of a pod with `hostUsers: false` its user namespace.
pub(crate) async fn configure_sandbox(
    shared: &Shared,
    pod: &Pod,
    handler: &str,
    config: &mut cri::PodSandboxConfig,
) -> Result<(), Error> {
    if pod.spec().host_users != Some(false) {
        return Ok(());
    }
    if !of_handler(&shared.cri, handler).await?.user_namespaces {
        return Err(Error::NoUserNamespaces);
    }
    let subordinate =
        ["/etc/subgid", "/etc/subuid"].map(|path| fs::read_to_string(path).unwrap_or_default());
    let namespace =
        user_namespace::allocate(&shared.config.root_dir, pod.uid(), &subordinate.join("\n"));
    let namespace = namespace.map_err(Error::AllocateUserNamespace)?;
    set_in_sandbox(config, namespace);
    Ok(())
}

/// Applies `recursiveReadOnly` to a container's mounts, and puts it into its sandbox's user namespace.
pub(crate) async fn configure_container(
    shared: &Shared,
    (pod, member): (&Pod, &Member<'_>),
    handler: &str,
    config: &mut cri::ContainerConfig,
    sandbox: &mut cri::PodSandboxConfig,
) -> Result<(), Error> {
    // The CRI mounts start with the container's volume mounts, in their order.
    for (wanted, mount) in member
        .container
        .volume_mounts
        .iter()
        .flatten()
        .zip(&mut config.mounts)
    {
        let mode = wanted.recursive_read_only.as_deref();
        if !matches!(mode, Some("Enabled" | "IfPossible")) {
            continue;
        }
        mount.recursive_read_only = of_handler(&shared.cri, handler)
            .await?
            .recursive_read_only_mounts;
        if mode == Some("Enabled") && !mount.recursive_read_only {
            return Err(Error::NoRecursiveReadOnly(wanted.name.clone()));
        }
    }
    if pod.spec().host_users != Some(false) {
        return Ok(());
    }
    let namespace = user_namespace::get(&shared.config.root_dir, pod.uid());
    // There is none if a release without user namespaces created the sandbox.
    if let Some(namespace) = namespace.map_err(Error::ReadUserNamespace)? {
        for mount in &mut config.mounts {
            mount.uid_mappings.clone_from(&namespace.uids);
            mount.gid_mappings.clone_from(&namespace.gids);
        }
        let context = config
            .linux
            .get_or_insert_default()
            .security_context
            .get_or_insert_default();
        context
            .namespace_options
            .get_or_insert_default()
            .userns_options = Some(namespace.clone());
        set_in_sandbox(sandbox, namespace);
    }
    Ok(())
}

/// Lists the runtime's handlers and features in the Node's status.
pub(crate) fn report(runtime: &cri::StatusResponse, status: &mut NodeStatus) {
    let handlers = runtime
        .runtime_handlers
        .iter()
        .map(|handler| NodeRuntimeHandler {
            name: Some(handler.name.clone()),
            features: handler
                .features
                .as_ref()
                .map(|features| NodeRuntimeHandlerFeatures {
                    recursive_read_only_mounts: Some(features.recursive_read_only_mounts),
                    user_namespaces: Some(features.user_namespaces),
                }),
        });
    let mut handlers: Vec<_> = handlers.collect();
    handlers.sort_by(|one, other| one.name.cmp(&other.name));
    status.runtime_handlers = Some(handlers).filter(|all| !all.is_empty());
    status.features = runtime.features.as_ref().map(|features| NodeFeatures {
        supplemental_groups_policy: Some(features.supplemental_groups_policy),
    });
}

async fn of_handler(cri: &Cri, name: &str) -> Result<cri::RuntimeHandlerFeatures, Error> {
    let status = cri.status_with_features().await;
    let status = status.map_err(Error::Features)?;
    let handler = status
        .runtime_handlers
        .into_iter()
        .find(|handler| handler.name == name);
    Ok(handler
        .and_then(|handler| handler.features)
        .unwrap_or_default())
}

fn set_in_sandbox(config: &mut cri::PodSandboxConfig, namespace: cri::UserNamespace) {
    let context = config
        .linux
        .get_or_insert_default()
        .security_context
        .get_or_insert_default();
    context
        .namespace_options
        .get_or_insert_default()
        .userns_options = Some(namespace);
}
