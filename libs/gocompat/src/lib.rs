//! The text formats of Go's standard library that etcd and Kubernetes expose in flags, objects and error messages.
//!
//! - [`duration`]: `time.ParseDuration` and `Duration.String`.
//! - [`quote`]: `%q` (`strconv.Quote`) and `strconv.Unquote`.
//!
//! Error messages equal Go's, because clients and scripts match on them. The crate has no dependencies, so that both
//! the store and the Kubernetes components can use it.

pub mod duration;
pub mod quote;
