//! The health of a driver's devices. What the driver does not report again in time becomes unknown.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::ResourceHealth;
use pluginapi::dra::{Device, HealthReport, HealthStatus};
use tokio::time::Instant;

const DEFAULT_TIMEOUT_SECONDS: u32 = 30;
const MAX_DEVICES: usize = 16_384;
/// The API's limits, in bytes.
const MAX_MESSAGE: usize = 1024;
const MAX_NAME: usize = 253;

/// By pool and device.
#[derive(Default)]
pub(super) struct Health(BTreeMap<(String, String), Entry>);

struct Entry {
    status: HealthStatus,
    message: String,
    expiry: Instant,
}

impl Health {
    /// Merges a report and drops expired entries. Returns whether anything has changed.
    pub(super) fn update(&mut self, report: HealthReport, now: Instant) -> bool {
        let mut has_changed = false;
        for device in report.devices {
            let (status, message) = (device.health(), shorten(&device.message));
            let seconds = match device.health_check_timeout_seconds {
                ..=0 => DEFAULT_TIMEOUT_SECONDS,
                seconds => u32::try_from(seconds).unwrap_or(u32::MAX),
            };
            let id = device.device.unwrap_or_default();
            let key = (id.pool_name, id.device_name);
            let known = self.0.get(&key);
            if key.0.len().max(key.1.len()) > MAX_NAME
                || (known.is_none() && self.0.len() >= MAX_DEVICES)
            {
                continue;
            }
            has_changed |= known.is_none_or(|it| it.status != status || it.message != message);
            let expiry = now + Duration::from_secs(seconds.into());
            self.0.insert(
                key,
                Entry {
                    status,
                    message,
                    expiry,
                },
            );
        }
        let count = self.0.len();
        self.0.retain(|_, it| it.expiry > now);
        has_changed || self.0.len() < count
    }

    /// Returns whether anything was known.
    pub(super) fn clear(&mut self) -> bool {
        !std::mem::take(&mut self.0).is_empty()
    }

    pub(super) fn of(&self, driver: &str, device: &Device) -> ResourceHealth {
        let (pool, name) = (&device.pool_name, &device.device_name);
        let entry = self.0.get(&(pool.clone(), name.clone()));
        let health = match entry.map(|it| it.status) {
            Some(HealthStatus::Healthy) => "Healthy",
            Some(HealthStatus::Unhealthy) => "Unhealthy",
            _ => "Unknown",
        };
        let cdi_name = device.cdi_device_ids.first().cloned();
        ResourceHealth {
            resource_id: cdi_name.unwrap_or_else(|| format!("{driver}/{pool}/{name}")),
            health: Some(health.to_owned()),
            message: entry
                .map(|it| it.message.clone())
                .filter(|it| !it.is_empty()),
        }
    }
}

fn shorten(message: &str) -> String {
    if message.len() <= MAX_MESSAGE {
        return message.to_owned();
    }
    let start = (0..=MAX_MESSAGE - 3)
        .rev()
        .find_map(|end| message.get(..end));
    format!("{}...", start.unwrap_or_default())
}
