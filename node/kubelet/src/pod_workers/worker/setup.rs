//! Pod setup before containers start: referenced objects, the pod cgroup and volumes.

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::certificates::v1::ClusterTrustBundle;
use k8s_openapi::api::core::v1::Pod;
use proto::cri;
use reconcile::events::EventType;

use super::{RetryAt, Worker};
use crate::base::observed::RuntimePodStatus;
use crate::base::pod::{Member, PodExt};
use crate::base::references::{self, Values};
use crate::base::retry::Backoff;
use crate::base::worker_state::Failure;
use crate::host::cgroup;
use crate::host::pod_dir;
use crate::rules::env::Variables;
use crate::rules::security::propagation;
use crate::steps::volume::manager::{self, Contents, MAX_FAILURES};
use crate::steps::volume::{self, VolumeLocations};

/// The results of pod setup that starting containers needs.
#[derive(Debug)]
pub(super) struct Setup {
    pub(super) values: Values,
    pub(super) locations: VolumeLocations,
}

impl Worker {
    /// Sets the pod up, or only refreshes its volumes unless something `starts`.
    pub(super) async fn set_up(
        &mut self,
        pod: &Arc<Pod>,
        observed: &RuntimePodStatus,
        starts: bool,
    ) -> Result<Setup, RetryAt> {
        let pod = &manager::without_unused_volumes(pod);
        let contents = self.contents(pod, observed).await;
        let contents =
            contents.map_err(|error| self.retry_setup(pod, "FailedMount", &error.to_string()))?;
        if let Err(error) = cgroup::prepare(&self.shared.config, &self.shared.limits, pod) {
            let message = format!("failed to create the pod's cgroup: {error}");
            return Err(self.retry_setup(pod, "FailedCreatePodContainer", &message));
        }
        let (values, is_running) = (contents.values.clone(), observed.is_alive());
        let failures = self
            .volumes
            .refresh(&self.shared, pod, contents, is_running)
            .await;
        let mut failures =
            failures.map_err(|error| self.retry_setup(pod, "FailedMount", &error.to_string()))?;
        let (volumes, shared) = (&mut self.volumes, &self.shared);
        failures.extend(
            volumes
                .mount_external(shared, pod, is_running, &self.wake)
                .await,
        );
        if starts {
            failures.extend(volumes.check_host_paths(shared, pod).await);
        }
        volumes.count(pod);
        for failure in failures.iter().take(MAX_FAILURES) {
            self.warn(pod, "FailedMount", &failure.message);
        }
        let locations = self.volumes.mounted().clone();
        // A volume whose refresh has failed is still mounted, and blocks nothing.
        let is_blocked = starts
            && manager::volumes(pod)
                .iter()
                .any(|it| !locations.contains_key(&it.name));
        let retry = (is_blocked || !failures.is_empty()).then(|| self.setup_backoff.next_attempt());
        let times = [self.tokens.renew(), self.certificates.due(), retry];
        self.next_refresh = times.into_iter().flatten().min();
        match retry {
            Some(retry) if is_blocked => return Err(RetryAt(retry)),
            Some(_) => {}
            None => self.setup_backoff = Backoff::default(),
        }
        Ok(Setup { values, locations })
    }

    /// Prepares a container's mounts: their propagation, subpaths, `/etc/hosts` and the termination message.
    pub(super) async fn mounts(
        &self,
        pod: &Arc<Pod>,
        member: &Member<'_>,
        locations: &VolumeLocations,
        variables: &Variables,
        hosts: String,
    ) -> Result<Vec<cri::Mount>, Failure> {
        let responsive = self.volumes.wait_until_responsive(member).await;
        responsive.map_err(Failure::of_config)?;
        let (shared, pod, name) = (
            self.shared.clone(),
            pod.clone(),
            member.container.name.clone(),
        );
        let (locations, variables) = (locations.clone(), variables.clone());
        let prepared = self.volumes.change_directory(move || {
            let member = &pod.member(&name).expect("the container is one of this pod");
            let warnings = propagation::prepare(&pod, member, &locations);
            for warning in warnings.map_err(Failure::of_config)? {
                shared.events.pod(
                    &pod,
                    Some(member),
                    EventType::Warning,
                    "MountPropagation",
                    warning,
                );
            }
            let directory = pod_dir::path(&shared.config.root_dir, pod.uid());
            volume::mounts::mounts(&directory, &pod, member, &locations, &variables, &hosts)
        });
        prepared.await.map_err(Failure::of_config)?
    }

    async fn contents(
        &mut self,
        pod: &Pod,
        observed: &RuntimePodStatus,
    ) -> Result<Contents, crate::host::objects::SyncTimeout> {
        let now = Timestamp::now();
        self.tokens.fetch(&self.shared.client, pod, now).await;
        self.certificates.sync(&self.shared, pod, now).await;
        Ok(Contents {
            values: self.values(pod, !observed.containers.is_empty()).await?,
            bundles: self.trust_bundles(pod).await?,
            tokens: self.tokens.clone(),
            certificates: self.certificates.clone(),
            ips: observed.ips(),
        })
    }

    fn retry_setup(&mut self, pod: &Pod, reason: &str, message: &str) -> RetryAt {
        self.warn(pod, reason, message);
        RetryAt(self.setup_backoff.next_attempt())
    }

    pub(super) fn warn(&self, pod: &Pod, reason: &str, message: &str) {
        let events = &self.shared.events;
        events.pod(pod, None, EventType::Warning, reason, message);
    }

    /// The ConfigMaps and Secrets that the pod references. A change to them wakes the worker.
    async fn values(
        &mut self,
        pod: &Pod,
        has_started: bool,
    ) -> Result<Values, crate::host::objects::SyncTimeout> {
        let namespace = pod.namespace();
        for name in references::config_maps(pod) {
            let watch = || self.shared.config_maps.watch(namespace, &name, &self.wake);
            self.config_maps.entry(name.clone()).or_insert_with(watch);
        }
        for name in references::secrets(pod) {
            let watch = || self.shared.secrets.watch(namespace, &name, &self.wake);
            self.secrets.entry(name.clone()).or_insert_with(watch);
        }
        // A pod that has started keeps an immutable object, also if that is deleted or recreated.
        let is_kept = |immutable| has_started && immutable == Some(true);
        for (name, watched) in &self.config_maps {
            let known = self.values.config_maps.entry(name.clone()).or_default();
            if !known.as_ref().is_some_and(|it| is_kept(it.immutable)) {
                *known = watched.get().await?;
            }
        }
        for (name, watched) in &self.secrets {
            let known = self.values.secrets.entry(name.clone()).or_default();
            if !known.as_ref().is_some_and(|it| is_kept(it.immutable)) {
                *known = watched.get().await?;
            }
        }
        Ok(self.values.clone())
    }

    /// All ClusterTrustBundles, if the pod projects any. Their changes wake it.
    async fn trust_bundles(
        &mut self,
        pod: &Pod,
    ) -> Result<Vec<Arc<ClusterTrustBundle>>, crate::host::objects::SyncTimeout> {
        if references::projections(pod).all(|(.., source)| source.cluster_trust_bundle.is_none()) {
            return Ok(Vec::new());
        }
        let watch = || {
            self.shared
                .trust_bundles
                .watch(&self.shared.client, &self.wake)
        };
        self.trust_bundles.get_or_insert_with(watch).all().await
    }
}
