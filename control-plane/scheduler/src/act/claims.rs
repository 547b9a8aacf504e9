//! The writes to ResourceClaims: PreBind, Unreserve, and the deallocation that PostFilter decides.
//!
//! ```text
//! [create, for extended resources] ─▶ finalizer ─▶ allocation, reservedFor ─▶ cache has it ─▶ binding conditions
//! ```
//!
//! Each write is checked against the API server's copy, and has its version as a precondition.

mod edits;

use std::sync::Arc;
use std::time::Duration;

use kube::api::{Patch, PatchParams};
use reconcile::informer::{self, Key};
use reconcile::{Error, call};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::volumes::get;
use super::{Actor, pods};
use crate::dra::{API, Claim, Reservation};
use crate::shared::Shared;
use crate::view::Pod;

/// How long to wait for the binding conditions of a pod's devices.
const BINDING_TIMEOUT: Duration = Duration::from_secs(600);
/// How often a wait is checked for whether it can still end.
const CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// Why a pod's claims were not bound. The pod is then scheduled again.
#[derive(Debug, thiserror::Error)]
pub(super) enum BindError {
    #[error(transparent)]
    Request(#[from] Error),
    #[error("claim {0} got deleted or allocated differently in the meantime")]
    Changed(Key),
    #[error("claim {0} binding failed: condition {1} is true")]
    DeviceFailed(Key, String),
    #[error("device binding timeout")]
    Timeout,
    #[error("the pod is no longer pending")]
    PodGone,
}

/// The claims of one binding cycle. Dropping it releases the assumed allocations.
pub(super) struct ClaimBinding {
    shared: Arc<Shared>,
    pod: Arc<Pod>,
    reservation: Arc<Reservation>,
    /// The claims that may have been written, and whether a failure deallocates them.
    written: Vec<(Arc<Claim>, bool)>,
}

impl Drop for ClaimBinding {
    fn drop(&mut self) {
        self.shared
            .change(|state| state.release_devices(&self.pod.uid, Instant::now()));
    }
}

impl Actor {
    /// `None` for a pod without devices.
    pub(super) fn claim_binding(&self, pod: &Arc<Pod>) -> Option<ClaimBinding> {
        let reservation = self
            .shared
            .access(|state| state.world.devices.reservation(&pod.uid))?;
        Some(ClaimBinding {
            shared: self.shared.clone(),
            pod: pod.clone(),
            reservation,
            written: Vec::new(),
        })
    }

    /// PreBind.
    pub(super) async fn bind_claims(&self, binding: &mut ClaimBinding) -> Result<(), BindError> {
        let (pod, extended) = (&*binding.pod, &binding.reservation.extended);
        for reserved in &binding.reservation.claims {
            let mut claim = reserved.claim.clone();
            let is_created = claim.uid.is_empty();
            if is_created {
                let object = edits::extended_claim(pod, &extended.requests);
                let created =
                    call::create(&self.client, &collection(pod.namespace()), &object).await?;
                claim = Arc::new(Claim::read(&created));
            }
            let deallocates =
                reserved.new.is_some() || !matches!(edits::is_ready(&claim), Ok(true));
            binding.written.push((claim.clone(), deallocates));
            let live = self
                .reserve_claim(pod, &claim, reserved.new.as_ref())
                .await?;
            if !self.is_cached(&claim.key, &live).await {
                self.await_cache(&claim.key).await;
            }
            if is_created {
                let status = json!({"resourceClaimName": claim.key.name, "requestMappings": extended.mappings});
                self.set_extended_status(pod, status).await?;
            }
        }
        timeout(BINDING_TIMEOUT, self.await_devices(binding))
            .await
            .unwrap_or(Err(BindError::Timeout))
    }

    /// Unreserve: undoes what a failed binding cycle has written.
    pub(super) async fn unbind_claims(&self, binding: &ClaimBinding) {
        for (claim, deallocates) in &binding.written {
            if let Err(error) = self.release_claim(&binding.pod, claim, *deallocates).await {
                self.failed("release a ResourceClaim", &binding.pod, error);
            }
            self.await_cache(&claim.key).await;
        }
    }

    /// Deallocates the claim that kept a pod from being scheduled, if there is one.
    pub(super) async fn remove_obstacle(&self, pod: &Pod) {
        let obstacle = self
            .shared
            .access(|state| state.world.devices.obstacles.remove(&pod.uid));
        if let Some(claim) = obstacle
            && let Err(error) = Box::pin(self.release_claim(pod, &claim, true)).await
        {
            self.failed("deallocate a ResourceClaim", pod, error);
        }
    }

    /// Returns the claim as written.
    async fn reserve_claim(
        &self,
        pod: &Pod,
        claim: &Claim,
        new: Option<&Value>,
    ) -> Result<Value, BindError> {
        let path = path(&claim.key);
        let _turn = match new {
            Some(_) => {
                call::edit(&self.client, &path, |live: &mut Value| {
                    Ok(edits::protect(live, claim))
                })
                .await?;
                None
            }
            None => Some(self.shared.shared_claims.lock().await),
        };
        let mut is_reserved = false;
        let edit = |live: &mut Value| {
            is_reserved = edits::reserve(live, claim, new, pod);
            Ok(is_reserved)
        };
        let live = call::edit_at(&self.client, &path, &format!("{path}/status"), edit).await?;
        live.filter(|_| is_reserved)
            .ok_or_else(|| BindError::Changed(claim.key.clone()))
    }

    async fn release_claim(
        &self,
        pod: &Pod,
        claim: &Claim,
        deallocates: bool,
    ) -> Result<(), Error> {
        let (client, path) = (&self.client, path(&claim.key));
        let live = get(client, &pods().object(pod.namespace(), &pod.name)).await?;
        let exists = live["metadata"]["uid"] == *pod.uid;
        // A binding whose response was lost has succeeded all the same.
        if exists && !call::text(&live, "/spec/nodeName").is_empty() {
            return Ok(());
        }
        let edit = |live: &mut Value| Ok(edits::unreserve(live, claim, pod, deallocates));
        call::edit_at(client, &path, &format!("{path}/status"), edit).await?;
        call::edit(client, &path, |live: &mut Value| {
            Ok(edits::unprotect(live, claim))
        })
        .await?;
        if !claim.is_extended || claim.owner != *pod.uid {
            return Ok(());
        }
        if exists {
            self.set_extended_status(pod, Value::Null).await?;
        }
        let options = call::delete_options(call::Propagation::Background, &claim.uid, "");
        match call::delete(client, &path, &options).await {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(()),
        }
    }

    async fn set_extended_status(&self, pod: &Pod, status: Value) -> Result<(), Error> {
        let change = json!({"metadata": {"uid": &*pod.uid}, "status": {"extendedResourceClaimStatus": status}});
        let api = informer::lenient_api(&self.client, &pods(), pod.namespace());
        api.patch_status(
            &pod.name,
            &PatchParams::default(),
            &Patch::Strategic(&change),
        )
        .await?;
        Ok(())
    }

    /// Waits until the cache agrees with the API server about a claim's allocation. There is no timeout, because until
    /// then only the assumed allocation keeps other pods from the devices.
    async fn await_cache(&self, key: &Key) {
        loop {
            match get(&self.client, &path(key)).await {
                Ok(live) => {
                    if self.is_cached(key, &live).await {
                        return;
                    }
                }
                // Without the permission to read it, the claim was not written either.
                Err(error) if error.code() == Some(403) => return,
                Err(error) => {
                    self.shared
                        .failures
                        .warn("read a ResourceClaim", key, error);
                    sleep(CHECK_INTERVAL).await;
                }
            }
        }
    }

    /// Whether the cache shows the allocation of `live` within [`CHECK_INTERVAL`].
    async fn is_cached(&self, key: &Key, live: &Value) -> bool {
        let mut changes = self.shared.devices.subscribe();
        let expected = &live["status"]["allocation"];
        let agrees = || {
            self.cached_claim(key)
                .map_or(expected.is_null(), |it| it.allocation() == expected)
        };
        let waiting = async { while !agrees() && changes.changed().await.is_ok() {} };
        timeout(CHECK_INTERVAL, waiting).await.is_ok()
    }

    /// Waits for the binding conditions of all devices.
    async fn await_devices(&self, binding: &ClaimBinding) -> Result<(), BindError> {
        let mut changes = self.shared.devices.subscribe();
        loop {
            let mut are_ready = true;
            for (claim, _) in &binding.written {
                match self.cached_claim(&claim.key) {
                    Some(now) if now.uid == claim.uid && !now.allocation().is_null() => {
                        are_ready &= edits::is_ready(&now)?
                    }
                    _ => return Err(BindError::Changed(claim.key.clone())),
                }
            }
            if are_ready {
                return Ok(());
            }
            if !self
                .shared
                .access(|state| state.world.devices.demands.contains_key(&binding.pod.uid))
            {
                return Err(BindError::PodGone);
            }
            let _ = timeout(CHECK_INTERVAL, changes.changed()).await;
        }
    }

    fn cached_claim(&self, key: &Key) -> Option<Arc<Claim>> {
        self.shared
            .access(|state| state.world.devices.claim(key).cloned())
    }
}

fn collection(namespace: &str) -> String {
    format!("{API}/namespaces/{namespace}/resourceclaims")
}

fn path(key: &Key) -> String {
    format!("{}/{}", collection(&key.namespace), key.name)
}
