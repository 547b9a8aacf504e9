//! Prepares and unprepares the claims of a pod.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::Client;
use reconcile::call;
use tokio::sync::Mutex;

use super::claim::{self, Claim};
use super::{ClaimManager, Error, checkpoint};
use crate::base::pod::PodExt;

const API_TIMEOUT: Duration = Duration::from_secs(30);

impl ClaimManager {
    /// Prepares those of a pod's claims that are not prepared for it yet. Cancel safe.
    pub(crate) async fn prepare(&self, client: &Client, pod: &Pod) -> Result<(), Error> {
        let (namespace, mut pending) = (pod.namespace(), Vec::new());
        let names = Vec::from_iter(claim::names(pod)?);
        for name in names {
            let known = self.get(&claim::key(namespace, name));
            if known.is_some_and(|it| it.is_prepared && it.pods.contains(pod.uid())) {
                continue;
            }
            let path =
                format!("/apis/resource.k8s.io/v1/namespaces/{namespace}/resourceclaims/{name}");
            let object = call::within(API_TIMEOUT, call::get(client, &path)).await;
            let object = object.map_err(|error| Error::Get(name.to_owned(), Box::new(error)))?;
            pending.push(Claim::reserved(&object, pod)?);
        }
        for claim in pending {
            self.prepare_claim(claim, pod.uid()).await?;
        }
        Ok(())
    }

    /// Releases the claims of a pod whose containers have stopped for good. One that fails does not hold up the rest.
    pub(crate) async fn unprepare(&self, uid: &str) -> Result<(), Error> {
        let mut releases = Vec::new();
        for (key, claim) in &self.state.lock().claims {
            if claim.pods.contains(uid) {
                releases.push(self.release(key.clone(), uid));
            }
        }
        for released in futures::future::join_all(releases).await {
            released?;
        }
        let mut state = self.state.lock();
        state.workers.remove(uid);
        state.orphans.remove(uid);
        Ok(())
    }

    pub(super) async fn prepare_claim(&self, wanted: Claim, uid: &str) -> Result<(), Error> {
        let key = claim::key(&wanted.id.namespace, &wanted.id.name);
        let guard = Arc::new(self.claim_lock(&key).lock_owned().await);
        let mut claim = match self.get(&key) {
            // A force-deleted pod may not have released it yet.
            Some(old) if old.id != wanted.id => {
                return Err(Error::Replaced(old.id.name, old.id.uid));
            }
            Some(old) if old.allocation != wanted.allocation => {
                return Err(Error::Reallocated(old.id.name));
            }
            known => known.unwrap_or(wanted),
        };
        claim.pods.insert(uid.to_owned());
        // Nothing is recorded while a driver is missing, so that the pod can be deleted without it.
        let mut plugins = BTreeMap::new();
        if !claim.is_prepared {
            for [driver, ..] in &claim.allocation {
                plugins.insert(driver.clone(), self.drivers.get(driver)?);
            }
        }
        for (driver, plugin) in plugins {
            if !claim.drivers.contains_key(&driver) {
                claim.drivers.insert(driver.clone(), Vec::new());
                self.commit(&key, &claim)?;
            }
            // If the pod is deleted meanwhile, the call to unprepare must not overtake this one.
            let (guard, id) = (guard.clone(), claim.id.clone());
            let call = tokio::spawn(async move {
                let _guard = guard;
                plugin.prepare(&id).await
            });
            claim.drivers.insert(driver, call.await??);
        }
        claim.is_prepared = true;
        self.commit(&key, &claim)
    }

    async fn release(&self, key: String, uid: &str) -> Result<(), Error> {
        let _guard = self.claim_lock(&key).lock_owned().await;
        let Some(mut claim) = self.get(&key) else {
            return Ok(());
        };
        let mut result = Ok(());
        if claim.pods.iter().all(|it| it == uid) {
            if std::mem::take(&mut claim.is_prepared) {
                self.record_release(&key, &claim);
            }
            for driver in claim.drivers.clone().into_keys() {
                let unprepared = match self.drivers.get(&driver) {
                    Ok(plugin) => plugin.unprepare(&claim.id).await,
                    Err(error) => Err(error),
                };
                if unprepared.is_ok() {
                    claim.drivers.remove(&driver);
                }
                result = result.and(unprepared);
            }
        }
        if result.is_ok() {
            claim.pods.remove(uid);
        }
        self.record_release(&key, &claim);
        result
    }

    fn get(&self, key: &str) -> Option<Claim> {
        self.state.lock().claims.get(key).cloned()
    }

    fn claim_lock(&self, key: &str) -> Arc<Mutex<()>> {
        let mut state = self.state.lock();
        state.locks.retain(|_, it| it.strong_count() > 0);
        let lock = state
            .locks
            .get(key)
            .and_then(Weak::upgrade)
            .unwrap_or_default();
        state.locks.insert(key.to_owned(), Arc::downgrade(&lock));
        lock
    }

    /// Stores a claim on disk and in memory, or not at all.
    fn commit(&self, key: &str, claim: &Claim) -> Result<(), Error> {
        let mut state = self.state.lock();
        let before = state.claims.insert(key.to_owned(), claim.clone());
        let written = checkpoint::write(&self.checkpoint, &*state);
        if written.is_err() {
            state.claims.remove(key);
            state.claims.extend(before.map(|it| (key.to_owned(), it)));
        }
        written
    }

    fn record_release(&self, key: &str, claim: &Claim) {
        let mut state = self.state.lock();
        state.claims.insert(key.to_owned(), claim.clone());
        state.claims.retain(|_, it| !it.pods.is_empty());
        checkpoint::write_or_warn(&self.checkpoint, &*state);
    }
}
