//! PersistentVolume controller: binds PersistentVolumeClaims (PVCs) to PersistentVolumes (PVs).
//!
//! ```text
//! PVC ─▶ a matching PV ─▶ set the PV's claimRef ─▶ set the PVC's volumeName ─▶ both are Bound
//!     └▶ none: its StorageClass's external provisioner creates one
//! ```
//!
//! A crash may follow any step: the next reconcile resumes from there. A write has the version of its own object as a
//! precondition; before one that rests on the object at the other end, that is read from the API server. If the cache
//! turns out to be behind, the reconcile is retried.
//!
//! Source of the rules: Kubernetes, `pkg/controller/volume/persistentvolume`. Volumes are not provisioned, deleted or
//! recycled here; that is left to external provisioners, which are notified through the objects.

mod claim;
pub(crate) mod matching;
mod volume;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
use k8s_openapi::api::storage::v1::StorageClass;
use kube::{Client, ResourceExt as _};
use reconcile::events::Recorder;
use reconcile::informer::Key;
use reconcile::queue::Queue;
use reconcile::{Controller, Error};
use tokio_util::sync::CancellationToken;

use crate::pods;
use crate::shared_informer::{self, Change, SharedInformer};
use crate::shared_informers::SharedInformers;
use crate::work::work;

const NAME: &str = "persistentvolume-binder-controller";
/// A single worker, since two PVCs may match the same PV.
const WORKERS: usize = 1;
/// When the claims of a new pod report that it is still not scheduled.
const SCHEDULING_DELAY: Duration = Duration::from_secs(15);
/// Marks a PVC whose binding has completed.
const BIND_COMPLETED: &str = "pv.kubernetes.io/bind-completed";
/// Marks a binding that this controller chose, rather than a user.
const BOUND_BY_CONTROLLER: &str = "pv.kubernetes.io/bound-by-controller";

/// The PersistentVolume binder controller.
#[derive(Debug)]
pub struct VolumeBinder {
    informers: SharedInformers,
}

impl VolumeBinder {
    /// Creates the controller on the shared informers.
    #[must_use]
    pub fn new(informers: &SharedInformers) -> Self {
        let informers = informers.clone();
        Self { informers }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Work {
    Claim(Key),
    Volume(String),
}

struct Sync<'a> {
    client: Client,
    events: Recorder,
    informers: &'a SharedInformers,
}

#[async_trait]
impl Controller for VolumeBinder {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let SharedInformers {
            claims,
            volumes,
            classes,
            ..
        } = &self.informers;
        let queue = Arc::new(Queue::default().named("claims"));
        let (add, all) = (queue.clone(), claims.clone());
        let _volumes = volumes.listen(&client, move |change| {
            add.add(Work::Volume(change.key.name.clone()));
            for key in affected_claims(change, &all) {
                add.add(Work::Claim(key));
            }
        });
        let (add, all) = (queue.clone(), volumes.clone());
        let _claims = claims.listen(&client, move |change: &Change<PersistentVolumeClaim>| {
            add.add(Work::Claim(change.key.clone()));
            let named = change
                .states()
                .filter_map(|it| all.find("", claim::volume_name(it)));
            for volume in named.chain(all.of_claim(&change.key)) {
                add.add(Work::Volume(volume.name_any()));
            }
        });
        let (add, all) = (queue.clone(), claims.clone());
        let _classes = classes.listen(&client, move |_: &Change<StorageClass>| {
            for (key, claim) in all.all() {
                if !claim::is_bound(&claim) {
                    add.add(Work::Claim(key));
                }
            }
        });
        let add = queue.clone();
        let _pods = self.informers.pods.listen(&client, move |change| {
            if let (None, Some(pod)) = (&change.old, &change.new)
                && pods::node(pod).is_empty()
            {
                for name in pods::claim_names(pod) {
                    let namespace = change.key.namespace.clone();
                    add.add_after(Work::Claim(Key { namespace, name }), SCHEDULING_DELAY);
                }
            }
        });
        tokio::join!(claims.synced(), volumes.synced(), classes.synced());
        let sync = Sync {
            events: Recorder::new(&client, "persistentvolume-controller"),
            informers: &self.informers,
            client,
        };
        let keys = || {
            let volumes = volumes.keys().into_iter().map(|key| Work::Volume(key.name));
            volumes
                .chain(claims.keys().into_iter().map(Work::Claim))
                .collect()
        };
        work(&stop, &queue, WORKERS, NAME, keys, |work: Work| async {
            match work {
                Work::Claim(key) => sync.claim(key).await,
                Work::Volume(name) => sync.volume(name).await,
            }
        })
        .await
    }
}

/// The claims that may have been waiting for a volume, or have lost or regained it.
fn affected_claims(
    change: &Change<PersistentVolume>,
    claims: &SharedInformer<PersistentVolumeClaim>,
) -> Vec<Key> {
    let mut affected = claims.of_volume(&change.key.name);
    for volume in change.states() {
        match volume.spec.as_ref().and_then(|it| it.claim_ref.as_ref()) {
            Some(claim) => affected.extend(claims.find(
                claim.namespace.as_deref().unwrap_or_default(),
                claim.name.as_deref().unwrap_or_default(),
            )),
            None => affected.extend(claims.of_volume("")),
        }
    }
    affected
        .iter()
        .map(|claim| shared_informer::key(&**claim))
        .collect()
}
