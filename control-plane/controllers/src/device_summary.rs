//! Summaries of the kinds of `resource.k8s.io`, for shared informers.
//!
//! They leave out attributes, selectors and drivers' opaque data, which make up most of these objects. A summary cannot
//! be written back: a controller patches the object.

use jiff::Timestamp;
use k8s_openapi::api::resource::v1::{
    DeviceTaintRule, ResourceClaim, ResourceClaimTemplate, ResourceSlice,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, ObjectMeta, Time};
use serde::Deserialize;

use crate::intern::Interner;
use crate::object::{Metadata, Object};

/// Declares structs whose absent fields are empty.
macro_rules! summaries {
    ($($name:ident { $($field:ident: $type:ty),* })*) => {$(
        #[derive(Clone, Debug, Default, Deserialize, PartialEq)]
        #[serde(default, rename_all = "camelCase")]
        pub(crate) struct $name { $(pub(crate) $field: $type),* }
    )*};
}

summaries! {
    Claim { metadata: ObjectMeta, status: ClaimStatus }
    ClaimStatus { allocation: Option<Allocation>, reserved_for: Vec<Consumer> }
    Consumer { api_group: String, resource: String, name: String, uid: String }
    Allocation { devices: AllocatedDevices }
    AllocatedDevices { results: Vec<AllocatedDevice> }
    AllocatedDevice { driver: String, pool: String, device: String, tolerations: Vec<Toleration> }
    Toleration { key: String, operator: String, value: String, effect: String, toleration_seconds: Option<i64> }

    Template { metadata: ObjectMeta }

    Slice { metadata: ObjectMeta, spec: SliceSpec }
    SliceSpec { driver: String, pool: Pool, devices: Vec<Device> }
    Pool { name: String, generation: i64 }
    Device { name: String, taints: Vec<Taint> }
    Taint { key: String, value: String, effect: String, time_added: Option<Time> }

    Rule { metadata: ObjectMeta, spec: RuleSpec, status: RuleStatus }
    RuleSpec { device_selector: Option<Selector>, taint: Taint }
    Selector { driver: Option<String>, pool: Option<String>, device: Option<String> }
    RuleStatus { conditions: Vec<Condition> }
}

macro_rules! objects {
    ($($summary:ty => $kind:ty),*) => {$(
        impl Object for $summary {
            type Kind = $kind;

            fn decode(json: &str, _: &Interner) -> serde_json::Result<Self> {
                reconcile::decode::without_managed_fields(json)
            }

            fn metadata(&self) -> Metadata<'_> {
                (&self.metadata).into()
            }

            fn assume_deleting(&mut self, now: Timestamp) {
                self.metadata.deletion_timestamp = Some(Time(now));
            }

            fn is_same_version(&self, other: &Self) -> bool {
                self == other
            }
        }
    )*};
}

objects!(Claim => ResourceClaim, Template => ResourceClaimTemplate, Slice => ResourceSlice, Rule => DeviceTaintRule);

impl Claim {
    pub(crate) fn devices(&self) -> impl Iterator<Item = &AllocatedDevice> {
        self.status
            .allocation
            .iter()
            .flat_map(|it| &it.devices.results)
    }

    /// The pods that it is reserved for.
    pub(crate) fn pods(&self) -> impl Iterator<Item = &Consumer> {
        let consumers = self.status.reserved_for.iter();
        consumers.filter(|it| it.api_group.is_empty() && it.resource == "pods")
    }
}

impl Rule {
    /// Whether it taints a device. A rule without a selector taints none, one with an empty selector all.
    pub(crate) fn selects(&self, driver: &str, pool: &str, device: &str) -> bool {
        self.spec.device_selector.as_ref().is_some_and(|it| {
            let pairs = [(&it.driver, driver), (&it.pool, pool), (&it.device, device)];
            pairs
                .into_iter()
                .all(|(wanted, name)| wanted.as_deref().is_none_or(|it| it == name))
        })
    }
}
