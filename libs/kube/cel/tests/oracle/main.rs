//! Comparisons with cel-go in Kubernetes' environment, and with the conformance tests of the CEL specification.

#[path = "../common/outcome.rs"]
mod outcome;

mod generator;
mod program;
mod random;
mod spec;
mod textproto;
