//! The CPU weights of the QoS cgroups, which make a pod's share follow its request whatever its class.
//!
//! Guaranteed pods compete with the `burstable` and `besteffort` cgroups as wholes. So `burstable` weighs as much as the
//! requests of its pods, `besteffort` the minimum, and `kubepods` as much as the node's allocatable CPUs.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Pod;
use parking_lot::Mutex;

use super::{class_path, set_cpu_shares};
use crate::base::config::Config;
use crate::base::pod::PodExt;
use crate::base::resources::{self, Class};

/// The pods that count towards the weights.
pub(crate) struct QosWeights {
    /// The node's allocatable CPU, in millicores.
    allocatable: i64,
    /// The CPU request of each active pod, by UID. It is zero unless the pod is Burstable.
    requests: Mutex<BTreeMap<String, i64>>,
}

impl QosWeights {
    pub(crate) fn new(allocatable: &resources::List) -> Self {
        Self {
            allocatable: resources::milli(Some(allocatable), "cpu").unwrap_or(0),
            requests: Mutex::default(),
        }
    }

    /// Counts a pod that is new, or may have been resized.
    pub(crate) fn update(&self, config: &Config, pod: &Pod) {
        let request = match resources::class(pod) {
            Class::Burstable => resources::requests(pod).get("cpu").copied().unwrap_or(0),
            Class::Guaranteed | Class::BestEffort => 0,
        };
        let mut requests = self.requests.lock();
        if requests.insert(pod.uid().to_owned(), request) != Some(request) {
            self.write(config, &requests);
        }
    }

    /// Stops counting a pod that has terminated.
    pub(crate) fn remove(&self, config: &Config, uid: &str) {
        let mut requests = self.requests.lock();
        if requests.remove(uid).is_some_and(|request| request > 0) {
            self.write(config, &requests);
        }
    }

    fn write(&self, config: &Config, requests: &BTreeMap<String, i64>) {
        if !config.cgroups_per_qos {
            return;
        }
        let burstable = requests.values().copied().fold(0, i64::saturating_add);
        for (class, milli) in [
            (Class::Guaranteed, self.allocatable),
            (Class::Burstable, burstable),
            (Class::BestEffort, 0),
        ] {
            let path = class_path(config, class);
            if let Err(error) = set_cpu_shares(&path, resources::shares(milli)) {
                tracing::warn!(path, %error, "failed to set the CPU weight of a QoS cgroup");
            }
        }
    }
}
