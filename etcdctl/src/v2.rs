//! The etcd v2 API client (`ETCDCTL_API=2`): keys, members, users and roles over plain HTTP, with the commands,
//! output, error messages and exit codes of etcdctl 3.4.
//!
//! ```text
//! cli ─ finds the command ─▶ command::<name> ─▶ client ─ tries each endpoint in turn ─▶ server
//!  └ flag, help                  └ print            └ keys, members, auth: requests and responses
//! ```
//!
//! Only the streams, Go's text formats and password prompts are shared with the v3 client: here flags follow the rules
//! of Go's `flag` package, and the exit codes have other meanings.

mod cli;
pub(crate) mod client;
mod command;
mod fault;
mod flag;
mod globals;
mod help;
mod print;
mod session;

pub(crate) use self::cli::execute;

#[cfg(test)]
mod tests;
