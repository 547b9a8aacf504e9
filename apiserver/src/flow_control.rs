//! API Priority and Fairness: shares the server's concurrency between priority levels, and within a level between flows.
//!
//! ```text
//! request ─ first matching FlowSchema ─▶ priority level ─ seats free? ─ yes ─▶ execute
//!                                                              └─ no ─▶ 429, or a queue of the flow's hand ─▶ execute
//! ```
//!
//! A request that finds free seats takes one lock on the way in and one on the way out, and allocates nothing.
//!
//! Source of the rules: Kubernetes, `k8s.io/apiserver/pkg/util/flowcontrol`.

pub(crate) mod bootstrap;
mod borrowing;
mod dump;
mod level;
mod metrics;
mod queues;
mod schema;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::RwLock;
use serde_json::Value;

use self::level::Level;
pub(crate) use self::level::{Arrival, Seats};
use self::metrics::Metrics;
pub(crate) use self::schema::Schema;
use crate::authn::User;
use crate::chain::info::Info;
use crate::metric_table::MetricTable;
use crate::object;

/// The name of the mandatory FlowSchema and priority level for requests that nothing else matches.
const CATCH_ALL: &str = "catch-all";

/// The FlowSchemas and priority levels in effect.
pub(crate) struct FlowControl {
    /// The seats of the whole server.
    seats: usize,
    metrics: Metrics,
    config: RwLock<Config>,
}

#[derive(Default)]
struct Config {
    /// In matching order.
    schemas: Vec<Arc<Schema>>,
    levels: BTreeMap<String, Arc<Level>>,
}

impl FlowControl {
    /// Creates flow control with only the mandatory objects.
    pub(crate) fn new(seats: usize, table: &MetricTable) -> Self {
        let flow_control = Self {
            seats,
            metrics: Metrics::new(table),
            config: RwLock::default(),
        };
        flow_control.configure(&[], &[]);
        flow_control
    }

    /// Returns the FlowSchema of a request.
    pub(crate) fn classify(&self, user: &User, info: &Info) -> Arc<Schema> {
        let config = self.config.read();
        let schemas = || config.schemas.iter();
        let found = schemas().find(|schema| schema.matches(user, info));
        let found = found.or_else(|| schemas().find(|schema| schema.name == CATCH_ALL));
        found.expect("catch-all is always configured").clone()
    }

    /// Returns the FlowSchema of a request that a node makes as `user`. Unless a schema singles that user out, it belongs
    /// with the nodes' other requests: neither with those of people, nor with the heartbeats.
    pub(crate) fn classify_from_node(&self, user: &User, info: &Info) -> Arc<Schema> {
        let matched = self.classify(user, info);
        if matched.name != "global-default" {
            return matched;
        }
        let config = self.config.read();
        let of_nodes = config.schemas.iter().find(|it| it.name == "system-nodes");
        of_nodes.cloned().unwrap_or(matched)
    }

    /// Puts these PriorityLevelConfigurations and FlowSchemas into effect, and the mandatory ones where they are
    /// missing. An existing level keeps its requests; a removed one is drained.
    pub(crate) fn configure(&self, levels: &[Value], schemas: &[Value]) {
        let mut by_name = BTreeMap::new();
        let (mandatory_levels, mandatory_schemas) = (bootstrap::levels(), bootstrap::schemas());
        let is_mandatory = |object: &&Value| bootstrap::is_mandatory(object::name(object));
        for level in mandatory_levels.iter().filter(is_mandatory).chain(levels) {
            by_name.insert(object::name(level), level);
        }
        let shares: usize = by_name.values().map(|level| level::shares(level)).sum();
        let mut config = Config::default();
        for (name, object) in &by_name {
            let known = self.config.read().levels.get(*name).cloned();
            let level = known.unwrap_or_else(|| Arc::new(Level::new(name)));
            level.configure(object, self.seats, shares);
            config.levels.insert((*name).to_owned(), level);
        }
        let mut parsed = BTreeMap::new();
        for object in mandatory_schemas.iter().filter(is_mandatory).chain(schemas) {
            let name = level_name(object);
            let (Some(level), Some(stored)) = (config.levels.get(name), by_name.get(name)) else {
                continue;
            };
            match Schema::new(object, level.clone(), stored, &self.metrics) {
                Ok(schema) => drop(parsed.insert(object::name(object), Arc::new(schema))),
                Err(error) => {
                    let name = object::name(object);
                    tracing::warn!(name, %error, "failed to read a FlowSchema");
                }
            }
        }
        // The sort is stable, so names break ties.
        config.schemas = parsed.into_values().collect();
        config.schemas.sort_by_key(|schema| schema.precedence);
        self.allocate(&config);
        let previous = std::mem::replace(&mut *self.config.write(), config);
        for name in previous.levels.keys() {
            if !by_name.contains_key(name.as_str()) {
                self.metrics.forget_level(name);
            }
        }
    }

    /// Ends a period of measuring demand, and lends idle levels' seats to busy ones.
    pub(crate) fn adjust_borrowing(&self) {
        let (config, now) = (self.config.read(), Instant::now());
        for level in config.levels.values() {
            level.end_period(now);
        }
        self.allocate(&config);
    }

    /// Returns a table of `/debug/api_priority_and_fairness`, or `None` if the path names none.
    pub(crate) fn dump(&self, path: &str, has_details: bool) -> Option<String> {
        let name = path.strip_prefix("/debug/api_priority_and_fairness/")?;
        dump::table(name, &self.config.read().levels, has_details)
    }

    fn allocate(&self, config: &Config) {
        let claims: Vec<_> = config.levels.values().map(|level| level.claim()).collect();
        let limits = borrowing::allocate(&claims);
        for ((level, claim), limit) in config.levels.values().zip(&claims).zip(limits) {
            level.set_limit(limit);
            self.metrics.set_limits(&level.name, claim, limit);
        }
    }
}

/// Returns the name of the priority level that a FlowSchema references.
pub(crate) fn level_name(schema: &Value) -> &str {
    let name = schema["spec"]["priorityLevelConfiguration"]["name"].as_str();
    name.unwrap_or_default()
}
