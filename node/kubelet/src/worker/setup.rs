//! Pod setup before containers start: referenced objects, the pod cgroup and volumes.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use k8s_openapi::api::certificates::v1::ClusterTrustBundle;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim, Pod, Volume};
use kube::api::Api;
use reconcile::decode::Lenient;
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
        if let Err(error) = cgroup::prepare(&self.shared.settings, pod) {
            let message = format!("error determining status: {error}");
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
        let claims = self.claims(pod).await;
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
        match volume::prepare_with(&folder, &sources, certificates, &claims, now) {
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

    /// The folders behind claims, by the names of volumes.
    async fn claims(&mut self, pod: &Pod) -> BTreeMap<String, Result<PathBuf, String>> {
        let mut folders = BTreeMap::new();
        for volume in pod.spec().volumes.iter().flatten() {
            let Some(claim) = claim(pod, volume) else {
                continue;
            };
            // What is bound stays so, whether the server is there or not.
            let folder = match self.claimed.get(&volume.name) {
                Some(folder) => Ok(folder.clone()),
                None => self.folder(pod.namespace(), &claim).await,
            };
            if let Ok(folder) = &folder {
                self.claimed.insert(volume.name.clone(), folder.clone());
            }
            folders.insert(volume.name.clone(), folder);
        }
        folders
    }

    async fn folder(&self, namespace: &str, claim: &str) -> Result<PathBuf, String> {
        let client = &self.shared.client;
        let claims: Api<Lenient<PersistentVolumeClaim>> =
            Api::namespaced(client.clone(), namespace);
        let found = claims
            .get(claim)
            .await
            .map_err(|error| format!("error getting PVC {namespace}/{claim}: {error}"))?;
        let name = found.0.spec.and_then(|spec| spec.volume_name);
        let name = name.filter(|name| !name.is_empty());
        let name = name.ok_or_else(|| format!("PVC {namespace}/{claim} is not bound"))?;
        let volumes: Api<Lenient<PersistentVolume>> = Api::all(client.clone());
        let volume = volumes.get(&name).await;
        let volume = volume.map_err(|error| format!("error getting PV {name}: {error}"))?;
        let spec = volume.0.spec.unwrap_or_default();
        let path = spec.local.map(|local| local.path);
        let path = path.or_else(|| spec.host_path.map(|host| host.path));
        let path = path.map(PathBuf::from);
        let path =
            path.ok_or("PersistentVolume type is not supported: only local and hostPath are")?;
        if path.exists() {
            Ok(path)
        } else {
            Err(format!(
                "path {:?} does not exist",
                path.display().to_string()
            ))
        }
    }
}

/// The claim of a volume; that of an ephemeral one has the names of both.
fn claim(pod: &Pod, volume: &Volume) -> Option<String> {
    let named = volume.persistent_volume_claim.as_ref();
    let own = volume.ephemeral.as_ref();
    named
        .map(|claim| claim.claim_name.clone())
        .or_else(|| own.map(|_| format!("{}-{}", pod.name(), volume.name)))
}
