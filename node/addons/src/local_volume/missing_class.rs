//! Events for claims that were written for the default StorageClass of another distribution.

use k8s_openapi::api::core::v1::{ObjectReference, PersistentVolumeClaim};
use kube::{Client, Resource as _};
use reconcile::{Error, call};

use super::CLASS;
use crate::warnings::Warnings;

/// Those of k3s, of kind and minikube, of Docker Desktop, and of MicroK8s.
const FOREIGN_CLASSES: [&str; 4] = ["local-path", "standard", "hostpath", "microk8s-hostpath"];

/// An unbound claim of one of these classes.
#[derive(PartialEq)]
pub(super) struct ForeignClaim {
    reference: ObjectReference,
    class: &'static str,
}

impl ForeignClaim {
    pub(super) fn of(claim: &PersistentVolumeClaim) -> Option<Self> {
        let spec = claim.spec.as_ref().filter(|it| it.volume_name.is_none())?;
        let class = FOREIGN_CLASSES
            .into_iter()
            .find(|it| spec.storage_class_name.as_deref() == Some(it))?;
        Some(Self {
            reference: claim.object_ref(&()),
            class,
        })
    }
}

/// Gives each claim whose class does not exist the command that creates it.
pub(super) async fn warn(
    client: &Client,
    claims: &[&ForeignClaim],
    warnings: &mut Warnings,
) -> Result<(), Error> {
    for name in FOREIGN_CLASSES {
        let waiting = Vec::from_iter(claims.iter().filter(|it| it.class == name));
        if waiting.is_empty() || call::find(client, CLASS.collection, name).await?.is_some() {
            continue;
        }
        let mut class = (CLASS.object)();
        class["metadata"]["name"] = name.into();
        let message = format!(
            "StorageClass {name} does not exist. To give its claims local volumes, run: echo '{class}' | kubectl create -f -"
        );
        for claim in waiting {
            warnings.add(&claim.reference, "StorageClassNotFound", message.clone());
        }
    }
    Ok(())
}
