//! Creates and starts pod sandboxes and containers.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::node::v1::RuntimeClass;
use kube::api::Api;
use proto::cri;
use reconcile::events::EventType;

use super::setup::Setup;
use super::{RETRY_INTERVAL, RetryAt, Worker};
use crate::base::metrics;
use crate::base::observed::{self, RuntimePodStatus, order_addresses};
use crate::base::pod::{Member, PodExt, is_static};
use crate::base::worker_state::Failure;
use crate::rules::container::{self, ContainerInputs};
use crate::rules::env::{self, ServiceAddress, Sources};
use crate::rules::plan::{Cause, back_off_key};
use crate::rules::restart::forced;
use crate::rules::{dns, hosts, sandbox, security};
use crate::state::image::{ImageError, ImageRequest, PulledImage};
use crate::steps::hook;
use crate::steps::runtime_features;
use crate::steps::volume::{VolumeLocation, VolumeLocations, mounts};

/// The initial delay after a failed pull, after which the container is reported as waiting.
const INITIAL_BACKOFF: Duration = Duration::from_secs(2);
/// Kubernetes gives `postStart` hooks no timeout.
const POST_START_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

/// Why a container was not started.
enum StartError {
    Image(ImageError),
    /// Its config is invalid, or the runtime has refused it.
    Container(Failure),
    /// Its `postStart` hook has failed, and it is being killed.
    PostStart(Failure, RetryAt),
}

impl From<Failure> for StartError {
    fn from(failure: Failure) -> Self {
        Self::Container(failure)
    }
}

/// A container's image, and the pod's volumes with the image volumes that the container mounts.
struct Pulled {
    image: PulledImage,
    locations: VolumeLocations,
}

impl Worker {
    /// Stops the old sandboxes and creates a new one.
    pub(super) async fn renew(
        &mut self,
        pod: &Arc<Pod>,
        observed: &mut RuntimePodStatus,
        attempt: u32,
    ) -> Result<(), RetryAt> {
        self.prepare_claims(pod).await?;
        if !observed.sandboxes.is_empty() {
            let events = &self.shared.events;
            let message = "Pod sandbox changed, it will be killed and re-created.";
            events.pod(pod, None, EventType::Normal, "SandboxChanged", message);
            if let Err(error) = self.stop_all(pod, observed, None).await {
                tracing::warn!(pod = pod.full_name(), %error, "failed to stop old sandbox");
                return Err(RetryAt::after(RETRY_INTERVAL));
            }
            self.remove_init_containers(pod, observed).await;
        }
        for message in dns::exceeded_limits(&self.shared.config, pod) {
            self.warn(pod, "DNSConfigForming", &message);
        }
        let fail = |action: &str, cause: &str| {
            self.warn(pod, "FailedCreatePodSandBox", &format!("{action}: {cause}"));
            RetryAt::after(RETRY_INTERVAL)
        };
        let not_created = |cause: &str| fail("Failed to create pod sandbox", cause);
        let mut config = self.sandbox(pod, attempt);
        std::fs::create_dir_all(&config.log_directory)
            .map_err(|error| not_created(&error.to_string()))?;
        let handler = self.handler(pod).await;
        let handler = handler.map_err(|error| not_created(&error.to_string()))?;
        runtime_features::configure_sandbox(&self.shared, pod, &handler, &mut config)
            .await
            .map_err(|error| not_created(&error.to_string()))?;
        let cri = self.shared.cri.clone();
        metrics::starting_pod();
        let created =
            self.create_uncancelled(async move { cri.run_sandbox(config, handler).await });
        let id = created
            .await
            .map_err(|error| not_created(error.message()))?;
        let request = cri::PodSandboxStatusRequest {
            pod_sandbox_id: id,
            verbose: false,
        };
        let status = self.shared.cri.runtime().pod_sandbox_status(request).await;
        let status =
            status.map_err(|error| fail("Unable to get pod sandbox status", error.message()))?;
        let mut status = status.into_inner().status.unwrap_or_default();
        order_addresses(&mut status, &self.shared.machine.ips);
        observed.sandboxes.insert(0, status);
        // Report the pod's IP now, since image pulls may take long.
        self.update_status(pod, observed, false);
        Ok(())
    }

    /// Resolves the pod's RuntimeClass to a runtime handler.
    async fn handler(&self, pod: &Pod) -> Result<String, runtime_features::Error> {
        let class = pod.spec().runtime_class_name.as_deref().unwrap_or_default();
        if class.is_empty() {
            return Ok(String::new());
        }
        let classes: Api<RuntimeClass> = Api::all(self.shared.client.clone());
        let found = classes.get(class).await;
        found
            .map(|class| class.handler)
            .map_err(|error| runtime_features::Error::RuntimeClass(class.to_owned(), error.into()))
    }

    fn sandbox(&self, pod: &Pod, attempt: u32) -> cri::PodSandboxConfig {
        let config = &self.shared.config;
        sandbox::config(config, pod, attempt, &dns::host(config, pod))
    }

    /// Init containers run again in a new sandbox.
    async fn remove_init_containers(&self, pod: &Pod, observed: &mut RuntimePodStatus) {
        for member in pod.inits() {
            for found in observed.all(&member.container.name) {
                self.remove_container(pod, found).await;
            }
        }
        let is_init = |name: &str| pod.inits().any(|member| member.container.name == name);
        observed.containers.retain(|found| !is_init(found.name()));
    }

    /// Starts a container. Failures are recorded in the worker's state and as events.
    pub(super) async fn start(
        &mut self,
        pod: &Arc<Pod>,
        observed: &RuntimePodStatus,
        setup: &Setup,
        name: &str,
        attempt: u32,
        after_exit: Option<Timestamp>,
    ) -> Result<(), RetryAt> {
        let Some(member) = pod.member(name) else {
            return Ok(());
        };
        self.kill_unstarted(pod, observed, name).await?;
        // This has work to do only if the checkpoint was lost.
        self.prepare_claims(pod).await?;
        self.prepare_network(pod, observed).await?;
        if let Some(exit) = after_exit {
            let key = back_off_key(&member);
            self.state.back_offs.count(&key, exit, Timestamp::now());
        }
        let Err(error) = self.try_start(pod, &member, observed, setup, attempt).await else {
            self.state.failures.remove(name);
            return Ok(());
        };
        let warn = |cause: &str| {
            let text = format!("Error: {cause}");
            self.container_event(pod, &member, EventType::Warning, "Failed", &text);
        };
        let (failure, retry) = match error {
            StartError::Image(ImageError { failure, retry }) => {
                // The image manager has recorded the details.
                warn(&failure.reason);
                let delay = match failure.reason.as_str() {
                    "ErrImagePull" => INITIAL_BACKOFF,
                    _ => RETRY_INTERVAL,
                };
                (failure, retry.map_or(RetryAt::after(delay), RetryAt))
            }
            StartError::Container(failure) => {
                warn(&failure.message);
                (failure, RetryAt::after(RETRY_INTERVAL))
            }
            StartError::PostStart(failure, retry) => (failure, retry),
        };
        self.state.failures.insert(name.to_owned(), failure);
        Err(retry)
    }

    /// Runs the network hook, unless the sandbox already has containers.
    async fn prepare_network(&self, pod: &Pod, observed: &RuntimePodStatus) -> Result<(), RetryAt> {
        let is_new = observed.sandboxes.first().is_some_and(|sandbox| {
            observed
                .containers
                .iter()
                .all(|it| it.sandbox != sandbox.id)
        });
        if !is_new || pod.is_host_network() || is_static(pod) {
            return Ok(());
        }
        let ips = observed.ips();
        let prepared = self.shared.hooks.prepare_network(pod, &ips).await;
        prepared.map_err(|error| {
            self.warn(pod, "NetworkNotReady", &error.to_string());
            RetryAt::after(INITIAL_BACKOFF)
        })
    }

    async fn try_start(
        &self,
        pod: &Arc<Pod>,
        member: &Member<'_>,
        observed: &RuntimePodStatus,
        setup: &Setup,
        attempt: u32,
    ) -> Result<(), StartError> {
        let Some(sandbox) = observed.sandboxes.first() else {
            return Ok(());
        };
        // CRI wants the sandbox's config again with each pull and each container, and the runtime does not return it.
        let mut sandbox_config = self.sandbox(pod, observed::attempt(sandbox));
        let pulled = self.pull(pod, member, setup, &sandbox_config).await;
        let pulled = pulled.map_err(StartError::Image)?;
        // `runAsNonRoot` may depend on the image's user, so admission cannot check it.
        security::check_user(pod, member, &pulled.image.user)?;
        let mut config = self
            .container_config(pod, member, observed, setup, pulled, attempt)
            .await?;
        runtime_features::configure_container(
            &self.shared,
            (pod, member),
            &sandbox.runtime_handler,
            &mut config,
            &mut sandbox_config,
        )
        .await
        .map_err(Failure::of_config)?;
        let id = self
            .create_and_start(pod, member, &sandbox.id, config, sandbox_config)
            .await?;
        let ips = self.ips(pod, observed);
        self.post_start(pod, member, &id, ips.first().map_or("", String::as_str))
            .await
    }

    /// Finds or pulls a container's image, and those of the image volumes that it mounts.
    async fn pull(
        &self,
        pod: &Pod,
        member: &Member<'_>,
        setup: &Setup,
        sandbox: &cri::PodSandboxConfig,
    ) -> Result<Pulled, ImageError> {
        let pulls = pod.spec().image_pull_secrets.iter().flatten();
        let (mut secrets, mut missing) = (Vec::new(), Vec::new());
        for name in pulls.map(|it| it.name.as_str()).filter(|it| !it.is_empty()) {
            match setup.values.secrets.get(name).and_then(Option::as_deref) {
                Some(secret) => secrets.push(secret),
                None => missing.push(name),
            }
        }
        // A missing Secret is no error by itself: the image may be public.
        let warn_of_secrets = |error: &ImageError| {
            if !missing.is_empty() && error.failure.reason == "ErrImagePull" {
                let names = missing.join(", ");
                let message = format!(
                    "Unable to retrieve some image pull secrets ({names}); attempting to pull the image may not succeed."
                );
                self.warn(pod, "FailedToRetrieveImagePullSecret", &message);
            }
        };
        let image_request = ImageRequest {
            pod,
            member: Some(member),
            image: member.container.image.as_deref().unwrap_or_default(),
            policy: member.container.image_pull_policy.as_deref(),
            secrets: &secrets,
            sandbox,
        };
        let image = self.shared.images.ensure(&image_request).await;
        let image = image.inspect_err(warn_of_secrets)?;
        let mut locations = setup.locations.clone();
        for volume in pod.spec().volumes.iter().flatten() {
            let mut mounts = member.container.volume_mounts.iter().flatten();
            if let Some(source) = &volume.image
                && mounts.any(|mount| mount.name == volume.name)
            {
                let image_request = ImageRequest {
                    image: source.reference.as_deref().unwrap_or_default(),
                    policy: source.pull_policy.as_deref(),
                    ..image_request
                };
                let pulled = self.shared.images.ensure(&image_request).await;
                let pulled = pulled.inspect_err(warn_of_secrets)?;
                locations.insert(volume.name.clone(), VolumeLocation::Image(pulled.id));
            }
        }
        Ok(Pulled { image, locations })
    }

    /// Builds a container's CRI config, and prepares the devices and mounts that it names.
    async fn container_config(
        &self,
        pod: &Arc<Pod>,
        member: &Member<'_>,
        observed: &RuntimePodStatus,
        setup: &Setup,
        pulled: Pulled,
        attempt: u32,
    ) -> Result<cri::ContainerConfig, Failure> {
        let Pulled { image, locations } = pulled;
        let ips = self.ips(pod, observed);
        let services = ServiceAddress::visible_in(&self.shared.services, pod.namespace());
        let machine = &self.shared.machine;
        let sources = Sources {
            values: &setup.values,
            services: &services,
            ips: &ips,
            host_ips: &machine.ips,
            allocatable: &machine.allocatable,
        };
        // Variables come first: the command line and `subPathExpr` may refer to them, also to those of devices.
        let mut variables = env::variables(pod, member, &sources, &locations)?;
        let devices = self.prepare_devices(pod, member).await?;
        devices.add_variables(&mut variables);
        // `container::config` cannot fail, so the expansion is checked here.
        container::command_line(member, &variables).map_err(Failure::of_config)?;
        let hosts = self.hosts(pod, &ips);
        let mounts = self
            .mounts(pod, member, &locations, &variables, hosts)
            .await?;
        let target = member.target.and_then(|target| observed.active(target));
        let inputs = ContainerInputs {
            attempt,
            image: image.id,
            user: &image.user,
            variables: &variables,
            mounts,
            target: target.map(|found| found.status.id.as_str()),
            memory: machine.memory,
            filtered: self.shared.config.seccomp_default,
        };
        let mut config = container::config(pod, member, inputs);
        // The runtime keeps this count, so that `RestartAllContainers` survives a restart of the kubelet.
        if let generation @ 1.. = forced::generation(pod, observed) {
            config
                .annotations
                .insert(forced::GENERATION.to_owned(), generation.to_string());
        }
        devices.apply(&mut config);
        self.shared
            .claims
            .add_devices(pod, &member.container.name, &mut config.cdi_devices);
        config
            .devices
            .extend(mounts::devices(pod, member, &locations));
        let linux = config.linux.get_or_insert_default();
        linux.resources = Some(self.resources(pod, member));
        let security = linux.security_context.get_or_insert_default();
        self.volumes.add_groups(&mut security.supplemental_groups);
        Ok(config)
    }

    /// Has the runtime create and start a container, and returns its ID.
    async fn create_and_start(
        &self,
        pod: &Pod,
        member: &Member<'_>,
        sandbox: &str,
        config: cri::ContainerConfig,
        sandbox_config: cri::PodSandboxConfig,
    ) -> Result<String, Failure> {
        let report = |reason: &str, message: &str| {
            self.container_event(pod, member, EventType::Normal, reason, message)
        };
        let logs = std::path::Path::new(&sandbox_config.log_directory).join(&member.container.name);
        std::fs::create_dir_all(logs).map_err(Failure::of_config)?;
        let (cri, sandbox) = (self.shared.cri.clone(), sandbox.to_owned());
        let created = self.create_uncancelled(async move {
            let created = cri.create_container(&sandbox, config, sandbox_config);
            created.await
        });
        let id = created
            .await
            .map_err(|error| Failure::new("CreateContainerError", error.message()))?;
        report("Created", "Container created");
        metrics::starting_container(member.kind);
        let (cri, created) = (self.shared.cri.clone(), id.clone());
        let started = self.create_uncancelled(async move { cri.start_container(&created).await });
        started
            .await
            .map_err(|error| Failure::new("RunContainerError", error.message()))?;
        report("Started", "Container started");
        Ok(id)
    }

    async fn post_start(
        &self,
        pod: &Arc<Pod>,
        member: &Member<'_>,
        id: &str,
        ip: &str,
    ) -> Result<(), StartError> {
        let lifecycle = member.container.lifecycle.as_ref();
        let Some(handler) = lifecycle.and_then(|lifecycle| lifecycle.post_start.as_ref()) else {
            return Ok(());
        };
        let outcome = hook::run(
            &self.shared.cri,
            id,
            ip,
            member,
            handler,
            POST_START_TIMEOUT,
        )
        .await;
        if outcome.good {
            return Ok(());
        }
        tracing::info!(
            pod = pod.full_name(),
            text = outcome.text,
            "postStart hook failed"
        );
        let text = "PostStartHook failed";
        self.container_event(pod, member, EventType::Warning, "FailedPostStartHook", text);
        let name = &member.container.name;
        let killed = self.kill(pod, id, name, "FailedPostStartHook", Cause::Other);
        let retry = killed.await.err().unwrap_or_else(RetryAt::now);
        let failure = Failure::new("PostStartHookError", outcome.text);
        Err(StartError::PostStart(failure, retry))
    }

    fn ips(&self, pod: &Pod, observed: &RuntimePodStatus) -> Vec<String> {
        if pod.is_host_network() {
            self.shared.machine.ips.clone()
        } else {
            observed.ips()
        }
    }

    fn hosts(&self, pod: &Pod, ips: &[String]) -> String {
        let config = &self.shared.config;
        let own = if pod.is_host_network() {
            std::fs::read_to_string(&config.hosts_file).unwrap_or_default()
        } else {
            String::new()
        };
        hosts::file(pod, ips, &config.cluster_domain, &own)
    }

    pub(super) fn container_event(
        &self,
        pod: &Pod,
        member: &Member<'_>,
        kind: EventType,
        reason: &str,
        message: &str,
    ) {
        let events = &self.shared.events;
        events.pod(pod, Some(member), kind, reason, message);
    }
}
