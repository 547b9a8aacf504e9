//! Tests of a running API server, one module per topic.
//!
//! The server runs in this process, on etcd. With `PINTLE_KUBE_APISERVER` set, that program runs instead, which shows
//! that the tests assert what Kubernetes does.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod support;

mod admission_config;
mod admission_webhooks;
mod audit;
mod auth;
mod bundle;
mod cache;
mod contention;
mod conversion_webhooks;
mod crd_changes;
mod crd_rules;
mod crd_watches;
mod documents;
mod encryption;
mod events;
mod expiry;
mod fan_out;
mod flow_control;
mod health;
mod lagging_cache;
mod large_lists;
mod negotiation;
mod packed;
mod policy;
mod relist;
mod resume;
mod startup;
mod switches;
mod validation;
mod websocket;
mod writes;
