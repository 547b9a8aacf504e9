//! Container spec generation: builds the init process's spec from the CRI container config and the image config. It is
//! pure: the caller passes in everything that depends on the host.
//!
//! Defaults are containerd's, so that images behave as they do elsewhere.

pub(crate) mod capabilities;
pub(crate) mod devices;
mod environment;
pub(crate) mod mounts;
pub(crate) mod users;

use std::path::Path;
use std::sync::Arc;

use proto::cri::{
    ContainerConfig, Int64Value, LinuxContainerSecurityContext, MountPropagation, PodSandboxConfig,
    SupplementalGroupsPolicy,
};

use crate::spec::{Device, Process, Spec, User, Variable};
use crate::{id, image};

/// The inputs of a container's spec.
pub(crate) struct SpecInputs<'a> {
    pub(crate) pod: &'a PodSandboxConfig,
    pub(crate) config: &'a ContainerConfig,
    pub(crate) image: &'a image::Image,
    /// The image volumes, in the order of their mounts.
    pub(crate) volumes: &'a [Arc<image::Image>],
    /// The pod's hostname.
    pub(crate) hostname: &'a str,
    /// The container's own directory.
    pub(crate) directory: &'a Path,
    /// Where the pod's `hosts`, `hostname` and `resolv.conf` are.
    pub(crate) files: &'a Path,
    /// The pod's `/dev/shm`.
    pub(crate) shm: &'a Path,
    pub(crate) groups: Vec<crate::spec::CgroupDir>,
    /// Host devices: all for privileged containers, otherwise the requested ones.
    pub(crate) devices: Vec<Device>,
    pub(crate) filters: Vec<Vec<u64>>,
}

/// Why a container config is invalid.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Environment(#[from] environment::Error),
    #[error(transparent)]
    Id(#[from] id::OutOfRange),
    #[error(transparent)]
    Users(#[from] users::Error),
    #[error("no command specified")]
    NoCommand,
    #[error("user group is specified without user")]
    GroupWithoutUser,
    #[error("recursive read-only mounts must be read-only and private")]
    RecursiveReadOnly,
    #[error("mounts of images must be read-only")]
    WritableImageMount,
    #[error("the image declares more than {0} volumes")]
    TooManyVolumes(usize),
}

/// Builds the spec for the container's init process.
///
/// # Errors
///
/// If the request is inconsistent, with containerd's message.
pub(crate) fn spec(inputs: SpecInputs<'_>) -> Result<Spec, Error> {
    let security = security(inputs.config);
    let unified = inputs.groups.iter().any(|group| group.hierarchy.is_none());
    let privileged = security.privileged;
    let mut process = process(&inputs)?;
    process.filters = inputs.filters;
    let mounts = mounts::all(
        inputs.pod,
        inputs.config,
        inputs.volumes,
        inputs.files,
        inputs.shm,
    );
    let mut spec = Spec {
        group_namespace: unified && !privileged,
        groups: inputs.groups,
        layers: inputs.image.layers.clone(),
        directory: inputs.directory.to_owned(),
        read_only: security.readonly_rootfs,
        devices_anywhere: true,
        shm: Some(inputs.shm.to_owned()),
        volumes: mounts::image_volumes(&inputs.image.config, inputs.config)?,
        mounts,
        devices: inputs.devices,
        masked_paths: unless(privileged, &security.masked_paths),
        read_only_paths: unless(privileged, &security.readonly_paths),
        process,
        hooks: Vec::new(),
    };
    if let Some(map) = users::of_pod(inputs.pod)? {
        users::apply(&mut spec, map);
    }
    Ok(spec)
}

/// Validates a request before anything is created.
///
/// # Errors
///
/// As [`spec`], and if a mount's options are invalid.
pub(crate) fn check(config: &ContainerConfig, image: &image::Config) -> Result<(), Error> {
    let security = security(config);
    arguments(config, image)?;
    environment::of(config, image, "")?;
    user(&security, &image.user)?;
    mounts::image_volumes(image, config)?;
    for mount in &config.mounts {
        let private = mount.propagation() == MountPropagation::PropagationPrivate;
        if mount.recursive_read_only && !(mount.readonly && private) {
            return Err(Error::RecursiveReadOnly);
        }
        if mount.image.is_some() && !mount.readonly {
            return Err(Error::WritableImageMount);
        }
    }
    Ok(())
}

/// The container's security context, or an empty one.
pub(crate) fn security(config: &ContainerConfig) -> LinuxContainerSecurityContext {
    let linux = config.linux.as_ref();
    linux
        .and_then(|linux| linux.security_context.clone())
        .unwrap_or_default()
}

fn unless(privileged: bool, paths: &[String]) -> Vec<String> {
    match privileged {
        true => Vec::new(),
        false => paths.to_vec(),
    }
}

fn process(inputs: &SpecInputs<'_>) -> Result<Process, Error> {
    let (config, image) = (inputs.config, &inputs.image.config);
    let security = security(config);
    let resources = config
        .linux
        .as_ref()
        .and_then(|linux| linux.resources.as_ref());
    let directory = [&config.working_dir, &image.working_dir];
    let directory = directory.into_iter().find(|one| !one.is_empty());
    Ok(Process {
        arguments: arguments(config, image)?,
        environment: environment::of(config, image, inputs.hostname)?,
        directory: directory.map_or("/", String::as_str).to_owned(),
        user: user(&security, &image.user)?,
        terminal: config.tty,
        capabilities: capabilities::of(&security),
        no_new_privileges: security.no_new_privs,
        filters: Vec::new(),
        oom_score_adj: resources
            .map_or(0, |resources| resources.oom_score_adj)
            .clamp(-1000, 1000) as i32,
        apparmor: None,
        user_namespace: None,
    })
}

/// The container's argv. A `command` overrides the image's `CMD` too.
fn arguments(config: &ContainerConfig, image: &image::Config) -> Result<Vec<String>, Error> {
    // `ENTRYPOINT [""]` clears the entry point of a base image.
    let entrypoint: &[String] = if image.entrypoint == [""] {
        &[]
    } else {
        &image.entrypoint
    };
    let (program, rest) = match (config.command.is_empty(), config.args.is_empty()) {
        (true, true) => (entrypoint, &image.cmd),
        (true, false) => (entrypoint, &config.args),
        (false, _) => (config.command.as_slice(), &config.args),
    };
    let all: Vec<String> = program.iter().chain(rest).cloned().collect();
    match all.is_empty() {
        true => Err(Error::NoCommand),
        false => Ok(all),
    }
}

fn user(security: &LinuxContainerSecurityContext, image: &str) -> Result<User, Error> {
    let number = |value: &Option<Int64Value>| value.as_ref().map(|value| value.value.to_string());
    let name = match number(&security.run_as_user) {
        Some(uid) => Some(uid),
        None => Some(security.run_as_username.clone()).filter(|name| !name.is_empty()),
    };
    let name = match (name, number(&security.run_as_group)) {
        (None, Some(_)) => {
            return Err(Error::GroupWithoutUser);
        }
        (None, None) => image.to_owned(),
        (Some(name), None) => name,
        (Some(name), Some(group)) => format!("{name}:{group}"),
    };
    id::check_user(&name)?;
    // A kubelet passes on the image's user without its group.
    if image.split(':').next() == Some(name.as_str()) {
        id::check_user(image)?;
    }
    let supplemental = security.supplemental_groups.iter();
    let supplemental = supplemental.map(|gid| id::Kind::Group.check(*gid));
    Ok(User {
        name,
        supplemental: supplemental.collect::<Result<_, _>>()?,
        merge: security.supplemental_groups_policy() == SupplementalGroupsPolicy::Merge,
    })
}

/// The spec of an exec: that of the main process, with another command.
pub(crate) fn exec(first: &Process, command: Vec<String>, terminal: bool) -> Process {
    let mut process = first.clone();
    process.arguments = command;
    process.terminal = terminal;
    if terminal && !process.environment.iter().any(|one| one.name() == "TERM") {
        process.environment.push(Variable::new("TERM=xterm"));
    }
    process
}

#[cfg(test)]
mod tests;
