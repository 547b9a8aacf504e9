//! CNI capabilities: the facts about a sandbox that a plugin gets in `runtimeConfig` if its configuration lists them.

use api::quantity::Quantity;
use nftables::Prefix;
use proto::cri::PodSandboxConfig;
use serde_json::{Value, json};

use super::config::List;
use crate::network::Error;

/// The bandwidths that Kubernetes accepts, in bits per second.
const RATES: std::ops::RangeInclusive<i64> = 1_000..=1_000_000_000_000_000;

/// The capabilities of a sandbox, apart from `portMappings`.
#[derive(Clone, Copy)]
pub(crate) struct Capabilities<'a>(pub(crate) &'a PodSandboxConfig);

impl Capabilities<'_> {
    /// Writes the values into a list, which is recorded with them for DEL.
    pub(in crate::network) fn fill(
        self,
        list: &mut List,
        pod_cidrs: &[Prefix],
    ) -> Result<(), Error> {
        for plugin in &mut list.plugins {
            let listed = plugin
                .get("capabilities")
                .and_then(Value::as_object)
                .cloned();
            for (name, is_enabled) in listed.unwrap_or_default() {
                if is_enabled == true
                    && let Some(value) = self.value(&name, pod_cidrs)?
                {
                    super::config::set_runtime_config(plugin, &name, value);
                }
            }
        }
        Ok(())
    }

    fn value(self, name: &str, pod_cidrs: &[Prefix]) -> Result<Option<Value>, Error> {
        Ok(match name {
            "bandwidth" => self.bandwidth()?,
            "cgroupPath" => self.0.linux.as_ref().map(|it| json!(it.cgroup_parent)),
            "dns" => self.0.dns_config.as_ref().map(
                |it| json!({"servers": it.servers, "searches": it.searches, "options": it.options}),
            ),
            "io.kubernetes.cri.pod-annotations" => Some(json!(self.0.annotations)),
            "ipRanges" => Some(
                pod_cidrs
                    .iter()
                    .map(|it| json!([{"subnet": it.to_string()}]))
                    .collect(),
            ),
            _ => None,
        })
    }

    fn bandwidth(self) -> Result<Option<Value>, Error> {
        let mut limits = Value::Null;
        for direction in ["ingress", "egress"] {
            let annotation = format!("kubernetes.io/{direction}-bandwidth");
            let Some(text) = self.0.annotations.get(&annotation) else {
                continue;
            };
            let rate = Quantity::parse(text).ok().map(|it| it.value());
            let invalid = || {
                Error::Configuration(format!(
                    "invalid annotation {annotation}: it must be between 1k and 1P"
                ))
            };
            limits[format!("{direction}Rate")] = rate
                .filter(|it| RATES.contains(it))
                .ok_or_else(invalid)?
                .into();
            limits[format!("{direction}Burst")] = u32::MAX.into();
        }
        Ok(Some(limits).filter(Value::is_object))
    }
}
