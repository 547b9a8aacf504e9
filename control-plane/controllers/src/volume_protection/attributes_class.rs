//! VolumeAttributesClass protection controller: a finalizer keeps a class while a PVC or PV names it.

use std::sync::Arc;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::{PersistentVolume, PersistentVolumeClaim};
use k8s_openapi::api::storage::v1::VolumeAttributesClass;
use kube::Client;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use tokio_util::sync::CancellationToken;

use super::protect;
use crate::resync;
use crate::shared_informer::SharedInformer;
use crate::shared_informers::SharedInformers;
use crate::work::work;

pub(crate) const NAME: &str = "volumeattributesclass-protection-controller";
const FINALIZER: &str = "kubernetes.io/vac-protection";

/// The VolumeAttributesClass protection controller.
#[derive(Debug)]
pub(crate) struct AttributesClassProtection {
    informers: SharedInformers,
    classes: SharedInformer<VolumeAttributesClass>,
}

impl AttributesClassProtection {
    pub(crate) fn new(informers: &SharedInformers) -> Self {
        Self {
            informers: informers.clone(),
            classes: SharedInformer::default(),
        }
    }

    async fn sync(&self, client: &Client, name: String) -> Result<Next, Error> {
        let Some(class) = self.classes.find("", &name) else {
            return Ok(Next::Done);
        };
        let SharedInformers {
            claims, volumes, ..
        } = &self.informers;
        let is_used = || {
            claims
                .all()
                .iter()
                .any(|(_, claim)| of_claim(claim).any(|it| *it == name))
                || volumes
                    .all()
                    .iter()
                    .any(|(_, volume)| of_volume(volume) == Some(&name))
        };
        protect(client, &self.classes, &class, FINALIZER, is_used).await?;
        Ok(Next::Done)
    }
}

/// The classes that a PVC requests, has, or is being moved to.
pub(super) fn of_claim(claim: &PersistentVolumeClaim) -> impl Iterator<Item = &String> {
    let (spec, status) = (claim.spec.as_ref(), claim.status.as_ref());
    let modification = status.and_then(|it| it.modify_volume_status.as_ref());
    [
        spec.and_then(|it| it.volume_attributes_class_name.as_ref()),
        status.and_then(|it| it.current_volume_attributes_class_name.as_ref()),
        modification.and_then(|it| it.target_volume_attributes_class_name.as_ref()),
    ]
    .into_iter()
    .flatten()
}

fn of_volume(volume: &PersistentVolume) -> Option<&String> {
    volume.spec.as_ref()?.volume_attributes_class_name.as_ref()
}

#[async_trait]
impl Controller for AttributesClassProtection {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let SharedInformers {
            claims, volumes, ..
        } = &self.informers;
        let queue = Arc::new(Queue::default().named("vacprotection"));
        let add = queue.clone();
        let _classes = self
            .classes
            .listen(&client, move |change| add.add(change.key.name.clone()));
        let add = queue.clone();
        let _claims = claims.listen(&client, move |change| {
            for name in change.states().flat_map(|claim| of_claim(claim)) {
                add.add(name.clone());
            }
        });
        let add = queue.clone();
        let _volumes = volumes.listen(&client, move |change| {
            for name in change.states().filter_map(|volume| of_volume(volume)) {
                add.add(name.clone());
            }
        });
        tokio::join!(self.classes.synced(), claims.synced(), volumes.synced());
        let keys = || resync::names(self.classes.keys());
        work(&stop, &queue, 1, NAME, keys, |name| {
            self.sync(&client, name)
        })
        .await
    }
}
