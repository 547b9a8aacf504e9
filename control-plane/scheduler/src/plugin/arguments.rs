//! Plugin arguments: builds plugins from the `pluginConfig` of a `KubeSchedulerConfiguration`.

use std::sync::Arc;

use k8s_openapi::api::core::v1::{NodeAffinity as Added, TopologySpreadConstraint};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use unenforced::Warnings;

use super::inter_pod_affinity::InterPodAffinity;
use super::node_affinity::{AddedAffinity, NodeAffinity};
use super::node_resources::{Balanced, Fit, Ranked, Strategy};
use super::pod_topology_spread::PodTopologySpread;
use super::{MAX_SCORE, Plugin};
use crate::view::Labels;
use crate::view::spread::Constraint;

/// The maximum score in configuration files.
const MAX_CONFIG_SCORE: i64 = 10;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Resource {
    name: String,
    #[serde(default)]
    weight: i64,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct FitArgs {
    ignored_resources: Vec<String>,
    ignored_resource_groups: Vec<String>,
    scoring_strategy: ScoringStrategy,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ScoringStrategy {
    #[serde(rename = "type")]
    kind: String,
    resources: Vec<Resource>,
    requested_to_capacity_ratio: Ratio,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Ratio {
    shape: Vec<Point>,
}

#[derive(Deserialize)]
struct Point {
    #[serde(default)]
    utilization: i64,
    #[serde(default)]
    score: i64,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct BalancedArgs {
    resources: Vec<Resource>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct SpreadArgs {
    default_constraints: Vec<TopologySpreadConstraint>,
    defaulting_type: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct InterPodArgs {
    hard_pod_affinity_weight: Option<i64>,
    ignore_preferred_terms_of_existing_pods: bool,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct NodeAffinityArgs {
    added_affinity: Option<Added>,
}

/// Why a plugin cannot be built from its arguments.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ArgumentError {
    #[error("arguments for plugin {0} are not supported")]
    Plugin(String),
    #[error("invalid arguments for plugin {0}: {1}")]
    Form(String, serde_path_to_error::Error<serde_json::Error>),
    #[error("scoring strategy {0} is not supported")]
    Strategy(String),
    #[error("utilization values must be sorted in increasing order")]
    UnsortedPoints,
    #[error("at least one point must be specified")]
    NoPoints,
    #[error("defaultingType {0:?} is not supported")]
    DefaultingType(String),
    #[error("when .defaultingType is System, defaultConstraints must be empty")]
    SystemConstraints,
    #[error("constraint must not define a selector, as they deduced for each pod")]
    ConstraintSelector,
}

/// The plugin of that name with these arguments.
pub(crate) fn configured(name: &str, arguments: &Value) -> Result<Arc<dyn Plugin>, ArgumentError> {
    Ok(match name {
        "NodeResourcesFit" => Arc::new(fit(read(name, arguments)?)?),
        "NodeResourcesBalancedAllocation" => {
            let arguments: BalancedArgs = read(name, arguments)?;
            Arc::new(Balanced {
                ranked: ranked(arguments.resources),
            })
        }
        "PodTopologySpread" => Arc::new(spread(read(name, arguments)?)?),
        "InterPodAffinity" => {
            let arguments: InterPodArgs = read(name, arguments)?;
            Arc::new(InterPodAffinity {
                hard_weight: arguments.hard_pod_affinity_weight.unwrap_or(1),
                ignores_others: arguments.ignore_preferred_terms_of_existing_pods,
            })
        }
        "NodeAffinity" => {
            let arguments: NodeAffinityArgs = read(name, arguments)?;
            Arc::new(NodeAffinity {
                added: AddedAffinity::read(None, arguments.added_affinity.as_ref()),
            })
        }
        _ => return Err(ArgumentError::Plugin(name.to_owned())),
    })
}

/// Warns of the arguments that [`configured`] does not read; `prefix` is their path in the file.
pub(crate) fn warn_of_unread(name: &str, arguments: &Value, prefix: &str, warnings: &mut Warnings) {
    let add_fields = match name {
        "NodeResourcesFit" => Warnings::add_fields::<FitArgs>,
        "NodeResourcesBalancedAllocation" => Warnings::add_fields::<BalancedArgs>,
        "PodTopologySpread" => Warnings::add_fields::<SpreadArgs>,
        "InterPodAffinity" => Warnings::add_fields::<InterPodArgs>,
        "NodeAffinity" => Warnings::add_fields::<NodeAffinityArgs>,
        _ => return,
    };
    add_fields(warnings, prefix, arguments, &[]);
}

fn read<T: DeserializeOwned>(name: &str, arguments: &Value) -> Result<T, ArgumentError> {
    serde_path_to_error::deserialize(arguments)
        .map_err(|error| ArgumentError::Form(name.to_owned(), error))
}

/// Upstream's defaults where nothing is named; a weight of nothing is 1.
fn ranked(resources: Vec<Resource>) -> Vec<Ranked> {
    if resources.is_empty() {
        return Ranked::defaults();
    }
    let ranked = |resource: Resource| Ranked {
        name: resource.name,
        weight: resource.weight.max(1),
    };
    resources.into_iter().map(ranked).collect()
}

fn fit(arguments: FitArgs) -> Result<Fit, ArgumentError> {
    let strategy = arguments.scoring_strategy;
    let points = strategy.requested_to_capacity_ratio.shape.into_iter();
    let points = points.map(|point| {
        (
            point.utilization,
            point.score * (MAX_SCORE / MAX_CONFIG_SCORE),
        )
    });
    let points: Vec<(i64, i64)> = points.collect();
    Ok(Fit {
        strategy: match strategy.kind.as_str() {
            "" | "LeastAllocated" => Strategy::LeastAllocated,
            "MostAllocated" => Strategy::MostAllocated,
            "RequestedToCapacityRatio" if !points.is_sorted_by(|a, b| a.0 < b.0) => {
                return Err(ArgumentError::UnsortedPoints);
            }
            "RequestedToCapacityRatio" if !points.is_empty() => {
                Strategy::RequestedToCapacityRatio(points)
            }
            "RequestedToCapacityRatio" => {
                return Err(ArgumentError::NoPoints);
            }
            other => return Err(ArgumentError::Strategy(other.to_owned())),
        },
        ranked: ranked(strategy.resources),
        ignored: arguments.ignored_resources,
        ignored_groups: arguments.ignored_resource_groups,
    })
}

fn spread(arguments: SpreadArgs) -> Result<PodTopologySpread, ArgumentError> {
    let constraints = arguments.default_constraints;
    match arguments.defaulting_type.as_str() {
        "" | "System" if constraints.is_empty() => Ok(PodTopologySpread::default()),
        "" | "System" => Err(ArgumentError::SystemConstraints),
        "List" if constraints.iter().any(|one| one.label_selector.is_some()) => {
            Err(ArgumentError::ConstraintSelector)
        }
        "List" => Ok(PodTopologySpread {
            defaults: constraints
                .iter()
                .map(|constraint| Constraint::read(constraint, &Labels::new()))
                .collect(),
            is_lenient: false,
        }),
        other => Err(ArgumentError::DefaultingType(other.to_owned())),
    }
}
