//! CRI `CreateContainer`, `StartContainer` and `UpdateContainerResources`.

use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use proto::cri::{ContainerConfig, ContainerEventType, LinuxContainerResources, NamespaceMode};
use tokio::sync::watch;

use super::{
    Container, Error, Runtime, State, devices, mount_sources, new_id, now, pod, propagation, shim,
    store,
};
use crate::image::Image;
use crate::message::{self, End, PidNamespace, Request, Running};
use crate::oci::{self, gvisor};
use crate::plan::{self, SpecInputs, mounts::namespaces};
use crate::spec::Spec;
use crate::{cdi, mode};

/// The exit code of a container whose program could not be started.
const START_ERROR: i32 = 128;

impl Container {
    /// Records a start. A program that exited immediately may already be recorded as exited, and stays so.
    pub(super) fn set_running(&self, running: Running) {
        self.state.send_if_modified(|state| {
            let is_created = matches!(state, State::Created);
            if is_created {
                *state = State::Running(running);
            }
            is_created
        });
    }
}

impl Runtime {
    /// Resolves CDI devices and host paths before a container is created: a failed start would count as a run.
    pub(super) async fn check_host_files(
        &self,
        pod: &str,
        config: &ContainerConfig,
    ) -> Result<(), Error> {
        let names = cdi::requested(config);
        if !names.is_empty() {
            let pod = self.pod(pod)?.record.lock().clone();
            faults::detached(move || devices::cdi_edits(&pod, &names)).await??;
        }
        let mounts = config.mounts.clone();
        faults::detached(move || mount_sources::create(&mounts)).await?
    }

    /// Creates a container without starting it.
    pub(super) fn create_container(
        &self,
        pod: &str,
        config: ContainerConfig,
    ) -> Result<String, Error> {
        let pod = self.pod(pod)?.record.lock().clone();
        if !pod.ready || self.paths.stopping(&pod.id).exists() {
            let text = format!("sandbox container {:?} is not running", pod.id);
            return Err(Error::failed(text));
        }
        if config.metadata.is_none() {
            return Err(Error::invalid("container config must include metadata"));
        }
        let wanted = config.image.clone().unwrap_or_default().image;
        let image = self
            .images
            .find(&wanted)
            .ok_or_else(|| Error::not_found("image", &wanted))?;
        plan::check(&config, &image.config).map_err(Error::invalid)?;
        plan::users::check(&pod.config, &config).map_err(Error::invalid)?;
        check_binary_variables(&pod, &config)?;
        let names = plan::capabilities::unknown(&plan::security(&config));
        if !names.is_empty() {
            let pod = pod.config.metadata.as_ref().map(|it| it.name.as_str());
            tracing::warn!(pod, ?names, "ignoring unknown capabilities");
        }
        let apparmor = apparmor_profile(&pod, &config)?;
        if pod.is_gvisor {
            let groups = self.tree.group(pod::parent(&pod.config));
            gvisor::check_container(&config, apparmor.as_deref(), &groups)?;
        }
        // A failed start would count as a run of the container, but its profile may only be on its way.
        crate::seccomp::check_readable(&plan::security(&config)).map_err(Error::failed)?;
        let volumes = self.volumes(&config)?;
        let id = new_id();
        let directory = self.paths.container(&id);
        let log = match config.log_path.as_str() {
            "" => String::new(),
            path => {
                let path = Path::new(&pod.config.log_directory).join(path);
                path.to_string_lossy().into_owned()
            }
        };
        let linux = config.linux.as_ref();
        let record = store::Container {
            id: id.clone(),
            pod: pod.id.clone(),
            created_at: now(),
            image: image.id.clone(),
            log,
            resources: linux.and_then(|linux| linux.resources.clone()),
            failure: String::new(),
            config,
        };
        let create = || {
            std::fs::create_dir_all(&directory)?;
            // The mode of `upper` becomes the mode of the container's `/`.
            for part in ["upper", "work", "root"] {
                mode::create_directories(&directory.join(part))?;
            }
            store::write(&directory, &record)
        };
        create().inspect_err(|_| drop(sys::fs::remove_tree(&directory)))?;
        let container = Container {
            record: record.into(),
            state: watch::Sender::new(State::Created),
            image: Some(image),
            volumes,
            busy: tokio::sync::Mutex::default(),
        };
        self.containers.lock().insert(id.clone(), container.into());
        self.emit_event(&id, &pod.id, ContainerEventType::ContainerCreatedEvent);
        Ok(id)
    }

    /// The images that a container mounts.
    pub(super) fn volumes(&self, config: &ContainerConfig) -> Result<Vec<Arc<Image>>, Error> {
        let wanted = config
            .mounts
            .iter()
            .filter_map(|mount| mount.image.as_ref());
        let find = |image: &proto::cri::ImageSpec| {
            let found = self.images.find(&image.image);
            found.ok_or_else(|| Error::not_found("image", &image.image))
        };
        wanted.map(find).collect()
    }

    /// Starts a container, and returns once its program runs.
    pub(super) async fn start_container(self: &Arc<Self>, id: &str) -> Result<(), Error> {
        let container = self.container(id)?;
        let _busy = container.busy.lock().await;
        if !matches!(*container.state.borrow(), State::Created) {
            let text = format!("container {id:?} is not in created state");
            return Err(Error::failed(text));
        }
        let record = container.record.lock().clone();
        let pod = self.pod(&record.pod)?.record.lock().clone();
        match self.launch(&container, &record, &pod).await {
            Ok(running) => {
                container.set_running(running);
                let started = ContainerEventType::ContainerStartedEvent;
                self.emit_event(&record.id, &pod.id, started);
                Ok(())
            }
            Err(error) => {
                let end = End {
                    code: START_ERROR,
                    at: now(),
                    out_of_memory: false,
                };
                container.record.lock().failure = error.to_string();
                let groups = self.tree.group(&group(&pod, &record.id));
                crate::cgroup::kill(&groups).await;
                crate::cgroup::remove(&groups).await;
                self.record_exit(&container, None, end);
                Err(error)
            }
        }
    }

    async fn launch(
        self: &Arc<Self>,
        container: &Arc<Container>,
        record: &store::Container,
        pod: &store::Pod,
    ) -> Result<Running, Error> {
        // The source of a mount can be on a file system that does not respond.
        let spec = faults::detached({
            let (runtime, container) = (self.clone(), container.clone());
            let (record, pod) = (record.clone(), pod.clone());
            move || runtime.spec(&container, &record, &pod)
        });
        let spec = spec.await??;
        let config = &record.config;
        let options = plan::security(config).namespace_options.unwrap_or_default();
        let pid = match options.pid() {
            NamespaceMode::Pod if namespaces(&pod.config).pid() == NamespaceMode::Pod => {
                PidNamespace::Pod
            }
            NamespaceMode::Pod | NamespaceMode::Container => PidNamespace::Own,
            NamespaceMode::Node => PidNamespace::Host,
            NamespaceMode::Target => {
                let target = self.container(&options.target_id)?;
                PidNamespace::Target(target.record.lock().id.clone())
            }
        };
        let request = Request::Run(Box::new(message::Container {
            id: record.id.clone(),
            directory: self.paths.container(&record.id),
            log: Some(record.log.clone().into()).filter(|_| !record.log.is_empty()),
            stdin: config.stdin,
            stdin_once: config.stdin_once,
            pid,
            spec,
            oci: pod
                .is_external
                .then(|| oci_options(pod, record))
                .transpose()?,
        }));
        // The shim's mount namespace is as old as the pod, and may lack a volume that was mounted later.
        let mounts = [File::open("/proc/thread-self/ns/mnt")?.into()];
        let started = shim::call_with(&self.paths.state(&pod.id), &request, &mounts).await;
        let explain = |error| format!("failed to start container {:?}: {error}", record.id);
        started.map_err(|error| Error::failed(explain(error)))
    }

    /// Builds a container's spec, and creates its cgroup.
    fn spec(
        &self,
        container: &Container,
        record: &store::Container,
        pod: &store::Pod,
    ) -> Result<Spec, Error> {
        let security = plan::security(&record.config);
        let image = container.image.as_deref();
        let image = image.ok_or_else(|| Error::not_found("image", &record.image))?;
        let devices = devices::all(&record.config, security.privileged)?;
        mount_sources::create(&record.config.mounts)?;
        let path = group(pod, &record.id);
        let resources = record.resources.clone().unwrap_or_default();
        let mut spec = plan::spec(SpecInputs {
            pod: &pod.config,
            config: &record.config,
            image,
            volumes: &container.volumes,
            hostname: &pod::hostname(&pod.config),
            directory: &self.paths.container(&record.id),
            files: &self.paths.pod(&pod.id),
            shm: &self.paths.state(&pod.id).join("shm"),
            groups: self.tree.group(&path),
            devices,
            filters: crate::seccomp::filters(&security).map_err(Error::failed)?,
        })
        .map_err(Error::invalid)?;
        if !security.privileged && mount_sources::may_have_quota(&record.config.mounts)? {
            // It goes first, because the container's profile may forbid loading another filter.
            let filter = crate::seccomp::quota::filter().map_err(Error::failed)?;
            spec.process.filters.insert(0, filter);
        }
        mount_sources::omit_unmountable(&mut spec.mounts, &record.config);
        devices::cdi_edits(pod, &cdi::requested(&record.config))?.apply(&mut spec);
        spec.process.apparmor = apparmor_profile(pod, &record.config)?;
        // An external runtime may be confined itself, or run the container on another kernel.
        if spec.process.apparmor.is_none() && !pod.is_external {
            spec.process.apparmor = crate::apparmor::namespace::label(&security);
        }
        propagation::check(&record.id, &spec)?;
        spec.groups = self.tree.create(&path, &resources)?;
        if spec.groups.is_empty()
            && (resources.memory_limit_in_bytes > 0 || resources.cpu_quota > 0)
        {
            let pod = pod.config.metadata.as_ref().map(|it| it.name.as_str());
            tracing::warn!(
                pod,
                "a container's CPU and memory limits are not enforced: the node has no cgroups"
            );
        }
        devices::confine(&mut spec, security.privileged)?;
        Ok(spec)
    }

    /// Changes the limits of a container.
    pub(super) fn update_container(
        &self,
        id: &str,
        wanted: LinuxContainerResources,
    ) -> Result<(), Error> {
        let container = self.container(id)?;
        let mut record = container.record.lock();
        if matches!(*container.state.borrow(), State::Running(_)) {
            let pod = self.pod(&record.pod)?.record.lock().clone();
            if pod.is_gvisor {
                gvisor::check_limits(&wanted, &self.tree.group(pod::parent(&pod.config)))?;
            }
            self.tree.update(&group(&pod, &record.id), &wanted)?;
        }
        record.resources = Some(merge(record.resources.take().unwrap_or_default(), wanted));
        store::write(&self.paths.container(&record.id), &*record)?;
        Ok(())
    }
}

fn oci_options(pod: &store::Pod, record: &store::Container) -> Result<oci::Options, Error> {
    let security = plan::security(&record.config);
    Ok(oci::Options {
        cgroup: format!("/{}", group(pod, &record.id).trim_start_matches('/')),
        seccomp: crate::seccomp::oci::profile(&security, pod.is_gvisor).map_err(Error::failed)?,
        privileged: security.privileged,
    })
}

/// Refuses a variable that is not UTF-8 where it would not arrive unchanged.
fn check_binary_variables(pod: &store::Pod, config: &ContainerConfig) -> Result<(), Error> {
    let mut variables = config.envs.iter();
    let Some(binary) = variables.find(|it| str::from_utf8(&it.value).is_err()) else {
        return Ok(());
    };
    let obstacle = if pod.is_external {
        "an OCI runtime cannot pass on: mount the Secret as a volume, or use the runtime handler pintle"
    } else if pod.protocol < 5 {
        "the version of Pintle that started the pod cannot pass on: recreate the pod"
    } else {
        return Ok(());
    };
    Err(Error::failed(format!(
        "environment variable {:?} is not UTF-8, which {obstacle}",
        binary.key
    )))
}

/// The AppArmor profile of a container, loaded and ready to be applied.
fn apparmor_profile(pod: &store::Pod, config: &ContainerConfig) -> Result<Option<String>, Error> {
    crate::apparmor::profile(&plan::security(config), !pod.is_gvisor).map_err(Error::failed)
}

/// A container's cgroup path.
pub(super) fn group(pod: &store::Pod, id: &str) -> String {
    format!("{}/{id}", pod::parent(&pod.config))
}

/// Merges a resource update; unset fields keep their values.
fn merge(now: LinuxContainerResources, wanted: LinuxContainerResources) -> LinuxContainerResources {
    let number = |now: i64, wanted: i64| if wanted == 0 { now } else { wanted };
    let text = |now: String, wanted: String| if wanted.is_empty() { now } else { wanted };
    let mut unified = now.unified;
    unified.extend(wanted.unified);
    LinuxContainerResources {
        cpu_period: number(now.cpu_period, wanted.cpu_period),
        cpu_quota: number(now.cpu_quota, wanted.cpu_quota),
        cpu_shares: number(now.cpu_shares, wanted.cpu_shares),
        memory_limit_in_bytes: number(now.memory_limit_in_bytes, wanted.memory_limit_in_bytes),
        oom_score_adj: number(now.oom_score_adj, wanted.oom_score_adj),
        cpuset_cpus: text(now.cpuset_cpus, wanted.cpuset_cpus),
        cpuset_mems: text(now.cpuset_mems, wanted.cpuset_mems),
        hugepage_limits: match wanted.hugepage_limits.is_empty() {
            true => now.hugepage_limits,
            false => wanted.hugepage_limits,
        },
        unified,
        memory_swap_limit_in_bytes: number(
            now.memory_swap_limit_in_bytes,
            wanted.memory_swap_limit_in_bytes,
        ),
    }
}
