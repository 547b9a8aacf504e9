//! The registered DRA drivers, and the deletion of the ResourceSlices that gone ones leave behind.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::ResourceHealth;
use kube::Client;
use parking_lot::Mutex;
use pluginapi::dra::Device;
use reconcile::{FailureLog, call};
use serde_json::json;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::health::Health;
use super::{Error, Plugin, checkpoint};

/// How long the slices of a driver outlast it, so that they survive its restart.
const SLICE_RETENTION: Duration = Duration::from_secs(30);
const API_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Drivers {
    /// Lists the keys of `expiries`, so that a node without drivers never asks for slices.
    checkpoint: PathBuf,
    /// Oldest first. A driver has two during a rolling update.
    plugins: Mutex<Vec<Arc<Plugin>>>,
    /// The drivers that may have slices, and when these are deleted; `None` while an instance is reachable.
    expiries: Mutex<BTreeMap<String, Option<Instant>>>,
    changed: Notify,
}

impl Drivers {
    pub(super) fn load(checkpoint: PathBuf) -> Self {
        let names: Vec<String> = checkpoint::read(&checkpoint);
        let expiry = Some(Instant::now() + SLICE_RETENTION);
        Self {
            checkpoint,
            plugins: Mutex::default(),
            expiries: Mutex::new(names.into_iter().map(|name| (name, expiry)).collect()),
            changed: Notify::new(),
        }
    }

    pub(super) fn add(&self, plugin: Arc<Plugin>) {
        let driver = plugin.driver.clone();
        self.plugins.lock().push(plugin);
        self.update(&driver);
    }

    pub(super) fn remove(&self, plugin: &Arc<Plugin>) {
        self.plugins.lock().retain(|it| !Arc::ptr_eq(it, plugin));
        self.update(&plugin.driver);
    }

    /// The newest instance of a driver, preferably a reachable one.
    pub(super) fn get(&self, driver: &str) -> Result<Arc<Plugin>, Error> {
        let plugins = self.plugins.lock();
        let own = plugins.iter().filter(|it| it.driver == driver);
        let best = own.max_by_key(|it| it.is_reachable()).cloned();
        best.ok_or_else(|| Error::NotRegistered(driver.to_owned()))
    }

    pub(super) fn health(&self, driver: &str, device: &Device) -> ResourceHealth {
        match self.get(driver) {
            Ok(plugin) => plugin.health.lock().of(driver, device),
            Err(_) => Health::default().of(driver, device),
        }
    }

    /// Schedules or cancels the deletion of a driver's slices, after a change of its instances.
    pub(super) fn update(&self, driver: &str) {
        let mut expiries = self.expiries.lock();
        let is_gone = !self.get(driver).is_ok_and(|it| it.is_reachable());
        let expiry = is_gone.then(|| Instant::now() + SLICE_RETENTION);
        if expiries.insert(driver.to_owned(), expiry).is_none() {
            checkpoint::write_or_warn(&self.checkpoint, &Vec::from_iter(expiries.keys()));
        }
        self.changed.notify_one();
    }

    /// Runs for as long as it is polled.
    pub(super) async fn delete_stale_slices(
        &self,
        client: &Client,
        node: &str,
        failures: &FailureLog,
    ) {
        let options = json!({"apiVersion": "v1", "kind": "DeleteOptions"});
        loop {
            let Some((expiry, driver)) = self.next_expiry() else {
                self.changed.notified().await;
                continue;
            };
            if tokio::time::timeout_at(expiry, self.changed.notified())
                .await
                .is_ok()
            {
                continue;
            }
            let selector = format!("spec.nodeName%3D{node},spec.driver%3D{driver}");
            let path = format!("/apis/resource.k8s.io/v1/resourceslices?fieldSelector={selector}");
            match call::within(
                API_TIMEOUT,
                call::delete_collection(client, &path, &options),
            )
            .await
            {
                Ok(()) => self.forget(&driver, expiry),
                Err(error) => {
                    failures.warn("delete the ResourceSlices of a gone driver", &driver, error);
                    self.update(&driver);
                }
            }
        }
    }

    pub(super) fn next_expiry(&self) -> Option<(Instant, String)> {
        let expiries = self.expiries.lock();
        expiries
            .iter()
            .filter_map(|(driver, expiry)| expiry.map(|it| (it, driver.clone())))
            .min()
    }

    /// Forgets a driver, unless it has come back since `expiry` was set.
    fn forget(&self, driver: &str, expiry: Instant) {
        let mut expiries = self.expiries.lock();
        expiries.retain(|name, it| name != driver || *it != Some(expiry));
        checkpoint::write_or_warn(&self.checkpoint, &Vec::from_iter(expiries.keys()));
    }
}
