//! Pod setup before containers start: referenced objects, the pod cgroup and volumes.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::certificates::v1::ClusterTrustBundle;
use k8s_openapi::api::core::v1::Pod;
use reconcile::events::EventType;

use super::{RETRY_INTERVAL, Worker, after};
use crate::cgroup;
use crate::observed::RuntimePodStatus;
use crate::pod::PodExt;
use crate::references::{self, Values};
use crate::volume::{self, VolumeLocations, payload};

/// The initial backoff for volume setup; the volume may become available at any moment.
const INITIAL_BACKOFF: Duration = Duration::from_secs(2);

/// The results of pod setup that starting containers needs.
#[derive(Debug)]
pub(super) struct Setup {
    pub(super) values: Values,
    pub(super) places: VolumeLocations,
    pub(super) folder: PathBuf,
}

impl Worker {
    /// Makes it all. The error is the time to try again.
    pub(super) async fn set_up(
        &mut self,
        pod: &Arc<Pod>,
        observed: &RuntimePodStatus,
    ) -> Result<Setup, Timestamp> {
        let now = Timestamp::now();
        let values = self.values(pod).await.map_err(|error| {
            self.fail(pod, "FailedMount", &error.to_string());
            after(INITIAL_BACKOFF)
        })?;
        if let Err(error) = cgroup::prepare(&self.shared.settings, &self.shared.limits, pod) {
            let message = format!("failed to create the pod's cgroup: {error}");
            self.fail(pod, "FailedCreatePodContainer", &message);
            return Err(after(RETRY_INTERVAL));
        }
        let client = &self.shared.client;
        if let Err(error) = self.tokens.fetch(client, pod, now).await {
            let message = format!("failed to fetch token: {error}");
            self.fail(pod, "FailedMount", &message);
            return Err(after(INITIAL_BACKOFF));
        }
        if let Err(message) = self.certificates.sync(&self.shared, pod, now).await {
            self.fail(pod, "FailedMount", &message);
            return Err(self
                .certificates
                .due()
                .unwrap_or_else(|| after(RETRY_INTERVAL)));
        }
        let bundles = self.trust_bundles(pod).await.map_err(|error| {
            self.fail(pod, "FailedMount", &error.to_string());
            after(INITIAL_BACKOFF)
        })?;
        let is_running = observed.is_alive();
        let external = self.volumes.sync(&self.shared, pod, is_running, &self.wake);
        let external = external.await.map_err(|message| {
            self.fail(pod, "FailedMount", &message);
            after(INITIAL_BACKOFF)
        })?;
        // The worker is woken when a CSI volume becomes ready.
        let external = external.ok_or_else(|| after(RETRY_INTERVAL))?;
        let folder = volume::pod_folder(&self.shared.settings.root_dir, pod.uid());
        let ips = observed.ips();
        let sources = payload::Sources {
            pod,
            values: &values,
            tokens: &self.tokens,
            ips: &ips,
            host_ips: &self.shared.machine.ips,
            allocatable: &self.shared.machine.allocatable,
        };
        let certificates = payload::Certificates {
            bundles: &bundles,
            issued: &self.certificates,
        };
        match volume::prepare_with(&folder, &sources, certificates, external, now) {
            Ok(places) => Ok(Setup {
                values,
                places,
                folder,
            }),
            Err(unmounted) => {
                self.fail(pod, "FailedMount", &unmounted.message);
                Err(after(RETRY_INTERVAL))
            }
        }
    }

    fn fail(&self, pod: &Pod, reason: &str, message: &str) {
        let events = &self.shared.events;
        events.pod(pod, None, EventType::Warning, reason, message);
    }

    /// The objects that the pod names, as they are now. Their changes wake it.
    async fn values(&mut self, pod: &Pod) -> Result<Values, crate::objects::Late> {
        let namespace = pod.namespace();
        for name in references::config_maps(pod) {
            let follow = || self.shared.config_maps.follow(namespace, &name, &self.wake);
            self.config_maps.entry(name.clone()).or_insert_with(follow);
        }
        for name in references::secrets(pod) {
            let follow = || self.shared.secrets.follow(namespace, &name, &self.wake);
            self.secrets.entry(name.clone()).or_insert_with(follow);
        }
        let mut values = Values::default();
        for (name, followed) in &self.config_maps {
            values
                .config_maps
                .insert(name.clone(), followed.get().await?);
        }
        for (name, followed) in &self.secrets {
            values.secrets.insert(name.clone(), followed.get().await?);
        }
        Ok(values)
    }

    /// All ClusterTrustBundles, if the pod projects any. Their changes wake it.
    async fn trust_bundles(
        &mut self,
        pod: &Pod,
    ) -> Result<Vec<Arc<ClusterTrustBundle>>, crate::objects::Late> {
        if references::projections(pod).all(|(.., source)| source.cluster_trust_bundle.is_none()) {
            return Ok(Vec::new());
        }
        let follow = || {
            self.shared
                .trust_bundles
                .follow(&self.shared.client, &self.wake)
        };
        self.trust_bundles.get_or_insert_with(follow).all().await
    }
}
