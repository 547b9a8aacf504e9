//! The scheduler's view of a ResourceSlice and its devices.

use std::collections::BTreeMap;

use api::quantity::{Format, Quantity};
use api::unstructured::{items, map as fields, text};
use cel::DeviceAttribute;
use k8s_openapi::api::core::v1::NodeSelector;
use serde::Deserialize as _;
use serde_json::Value;

use crate::view::Node;
use crate::view::node_affinity::Terms;
use crate::view::resources::Amounts;

/// A ResourceSlice.
#[derive(Debug)]
pub(crate) struct Slice {
    /// The driver, and the name of the pool.
    pub(super) pool: (String, String),
    pub(super) generation: i64,
    /// How many slices the pool has in this generation.
    pub(super) count: u64,
    /// `None` if each device has its own.
    pub(super) nodes: Option<Nodes>,
    pub(super) devices: Vec<Device>,
    /// The names of the counter sets, and their counters as `set/counter`.
    pub(super) counter_sets: Vec<(String, Amounts)>,
    /// Whether it has a field of an alpha feature. Ignoring one could overcommit a device or a node.
    pub(super) is_unsupported: bool,
}

#[derive(Debug)]
pub(super) struct Device {
    pub(super) name: String,
    /// `driver/pool/name`.
    pub(super) id: String,
    pub(super) properties: cel::Device,
    pub(super) nodes: Option<Nodes>,
    pub(super) taints: Vec<Value>,
    /// The counters that it consumes, as `set/counter`.
    pub(super) counters: Amounts,
    pub(super) binds_to_node: bool,
    pub(super) binding_conditions: Vec<Value>,
    pub(super) binding_failure_conditions: Vec<Value>,
    /// The `requestPolicy` of each capacity.
    policies: BTreeMap<String, Value>,
}

/// The nodes from which a device or an allocation can be used.
#[derive(Debug)]
pub(super) enum Nodes {
    All,
    Named(String),
    /// A node selector, parsed and as written.
    Selected(Terms, Value),
}

impl Slice {
    pub(crate) fn read(object: &Value) -> Self {
        let spec = &object["spec"];
        let (driver, pool) = (text(&spec["driver"]), text(&spec["pool"]["name"]));
        let (devices, sets) = (items(&spec["devices"]), items(&spec["sharedCounters"]));
        Self {
            pool: (driver.to_owned(), pool.to_owned()),
            generation: spec["pool"]["generation"].as_i64().unwrap_or(0),
            count: spec["pool"]["resourceSliceCount"].as_u64().unwrap_or(0),
            nodes: Nodes::read(spec),
            devices: devices
                .iter()
                .map(|it| Device::read(driver, pool, it))
                .collect(),
            counter_sets: sets
                .iter()
                .map(|set| (text(&set["name"]).to_owned(), counters(set, "name")))
                .collect(),
            is_unsupported: !spec["skipNodeOperations"].is_null()
                || devices.iter().any(has_alpha_field),
        }
    }

    pub(super) fn nodes_of<'a>(&'a self, device: &'a Device) -> Option<&'a Nodes> {
        self.nodes.as_ref().or(device.nodes.as_ref())
    }
}

impl Device {
    fn read(driver: &str, pool: &str, device: &Value) -> Self {
        let (mut properties, mut policies) = (cel::Device::default(), BTreeMap::new());
        properties.driver = driver.to_owned();
        properties.allow_multiple_allocations = device["allowMultipleAllocations"] == true;
        for (name, value) in fields(&device["attributes"]) {
            properties
                .attributes
                .extend(attribute(value).map(|value| (name.clone(), value)));
        }
        for (name, capacity) in fields(&device["capacity"]) {
            properties.capacity.insert(
                name.clone(),
                quantity(&capacity["value"]).unwrap_or_default(),
            );
            policies.extend(
                capacity
                    .get("requestPolicy")
                    .map(|it| (name.clone(), it.clone())),
            );
        }
        let name = text(&device["name"]);
        Self {
            name: name.to_owned(),
            id: format!("{driver}/{pool}/{name}"),
            properties,
            nodes: Nodes::read(device),
            taints: items(&device["taints"]).to_vec(),
            counters: items(&device["consumesCounters"])
                .iter()
                .flat_map(|set| counters(set, "counterSet"))
                .collect(),
            binds_to_node: device["bindsToNode"] == true,
            binding_conditions: items(&device["bindingConditions"]).to_vec(),
            binding_failure_conditions: items(&device["bindingFailureConditions"]).to_vec(),
            policies,
        }
    }

    pub(super) fn is_shared(&self) -> bool {
        self.properties.allow_multiple_allocations
    }

    /// An attribute by its `domain/name`.
    pub(super) fn attribute(&self, name: &str) -> Option<&DeviceAttribute> {
        let cel::Device {
            driver, attributes, ..
        } = &self.properties;
        attributes
            .get(name)
            .or_else(|| attributes.get(name.strip_prefix(driver.as_str())?.strip_prefix('/')?))
    }

    /// How much of each capacity a request takes; `None` if the device lacks one, or a policy forbids the amount.
    pub(super) fn consumption(&self, requested: &Amounts) -> Option<Amounts> {
        let capacity = &self.properties.capacity;
        if !requested.keys().all(|name| capacity.contains_key(name)) {
            return None;
        }
        let amounts = capacity.iter().map(|(name, total)| {
            let policy = self.policies.get(name).unwrap_or(&Value::Null);
            let amount = match requested.get(name) {
                Some(amount) => round_up(amount, policy)?,
                None => quantity(&policy["default"]).unwrap_or_else(|| total.clone()),
            };
            amount.sign().is_ge().then(|| (name.clone(), amount))
        });
        amounts.collect()
    }
}

impl Nodes {
    /// Reads whichever of `nodeName`, `nodeSelector` and `allNodes` is set.
    pub(super) fn read(parent: &Value) -> Option<Self> {
        match (text(&parent["nodeName"]), &parent["nodeSelector"]) {
            ("", Value::Null) => (parent["allNodes"] == true).then_some(Self::All),
            ("", selector) => {
                let terms = Terms::read(&NodeSelector::deserialize(selector).unwrap_or_default());
                Some(Self::Selected(terms, selector.clone()))
            }
            (name, _) => Some(Self::Named(name.to_owned())),
        }
    }

    pub(super) fn contains(&self, node: &Node) -> bool {
        match self {
            Self::All => true,
            Self::Named(name) => *name == node.name,
            Self::Selected(terms, _) => terms.matches(&node.name, &node.labels),
        }
    }
}

/// Parses a map of quantities.
pub(super) fn amounts(map: &Value) -> Amounts {
    fields(map)
        .filter_map(|(name, value)| Some((name.clone(), quantity(value)?)))
        .collect()
}

/// The smallest amount that a policy allows for a request.
fn round_up(amount: &Quantity, policy: &Value) -> Option<Quantity> {
    if let values @ [_, ..] = items(&policy["validValues"]) {
        return values
            .iter()
            .filter_map(quantity)
            .find(|value| value >= amount);
    }
    let [min, step, max] = ["min", "step", "max"].map(|name| quantity(&policy["validRange"][name]));
    let rounded = match (min, step) {
        (Some(min), _) if *amount < min => min,
        (Some(min), Some(step)) => {
            let gap = min
                .value()
                .checked_sub(amount.value())?
                .checked_rem_euclid(step.value())?;
            Quantity::new(amount.value().checked_add(gap)?, Format::BinarySi)
        }
        _ => amount.clone(),
    };
    (rounded >= *amount && max.is_none_or(|max| rounded <= max)).then_some(rounded)
}

fn has_alpha_field(device: &Value) -> bool {
    !device["nodeAllocatableResources"].is_null()
        || items(&device["consumesCounters"])
            .iter()
            .any(|set| !set["compatibilityGroups"].is_null())
        || fields(&device["attributes"]).any(|(_, value)| attribute(value).is_none())
}

fn attribute(value: &Value) -> Option<DeviceAttribute> {
    fields(value).find_map(|(kind, value)| match kind.as_str() {
        "bool" => value.as_bool().map(DeviceAttribute::Bool),
        "int" => value.as_i64().map(DeviceAttribute::Int),
        "string" => Some(DeviceAttribute::String(value.as_str()?.to_owned())),
        "version" => Some(DeviceAttribute::Version(value.as_str()?.to_owned())),
        _ => None,
    })
}

fn counters(set: &Value, name_field: &str) -> Amounts {
    let prefix = text(&set[name_field]);
    fields(&set["counters"])
        .map(|(name, counter)| {
            (
                format!("{prefix}/{name}"),
                quantity(&counter["value"]).unwrap_or_default(),
            )
        })
        .collect()
}

fn quantity(value: &Value) -> Option<Quantity> {
    Quantity::parse(value.as_str()?).ok()
}
