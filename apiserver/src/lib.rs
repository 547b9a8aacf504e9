//! The Kubernetes API server: authentication, authorization, admission, REST verbs, watch cache and etcd storage.
//!
//! A request passes through these modules in order: `serve` (TLS, HTTP), `chain` (filters), `authn`, `authz`, `verb`,
//! then `cache` (reads) or `storage` (writes).

// Modules by layer, from the top. They have no cycles, and none imports from a layer above its own.

// The command, and what it starts beside the server.
pub mod aggregate;
pub mod compaction;
mod controllers;
pub mod local;
pub mod run;
pub mod start;

// The handler of requests.
pub mod server;

// The verbs, and the behaviour of each kind.
mod kind;
pub mod response;
pub mod verb;

// The state of one request, and that of all.
mod request_context;
pub mod shared;

// The stages of a request, the served resources, and the endpoints beside them.
pub mod admission;
mod audit;
mod auth_chain;
mod components;
pub mod connect;
mod documents;
mod extension_api;
mod flow_control;
mod issuer;
mod metrics;
mod registry;

// What those are made of: the parts of HTTP requests, authenticators, authorizers and the versions of CRDs.
pub mod authn;
pub mod authz;
pub mod chain;
mod custom;
mod tokens;

// The settings, and what an embedding program supplies.
mod feature_gates;
pub mod flags;
pub mod instance;
pub mod node_feed;
pub mod revocation;
mod runtime_config;
mod service_range;

// Calls of webhooks.
mod review_client;
mod service_resolver;
mod webhook;
mod webhook_endpoint;

// The stored objects and the watch cache, with their errors as statuses.
pub mod cache;
mod excerpt;
pub mod fault;
pub mod storage;

// Basic types and utilities.
mod access;
mod annotations;
mod blocking;
mod cel_budget;
mod config_file;
pub mod endpoint_socket;
pub mod go;
pub mod health;
mod metric_table;
mod object;
mod retry;
pub mod serve;
mod user;
mod wait_time;
