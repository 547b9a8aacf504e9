//! The `etcd` command, with etcd's TCP gateway and gRPC proxy.
//!
//! | command | what it does | where |
//! |---|---|---|
//! | `etcd [flags]` | a member | [`store::etcd`] |
//! | `etcd service` | installs a member as a systemd service | [`service`] |
//! | `etcd gateway start` | forwards TCP connections to members | [`tcp`] |
//! | `etcd grpc-proxy start` | one server for many clients, who share watches and renewals | [`grpc`] |
//!
//! Flags, log lines and exit codes are those of etcd 3.7.

// Shared by both proxies.
mod discovered;
mod error;
mod flags;

// The proxies.
mod grpc;
mod tcp;

// The member as a systemd service.
pub mod service;

// The command line.
mod command;

use std::process::ExitCode;

/// Runs the command; the first argument is the name of the program.
#[must_use]
pub fn etcd(arguments: &[String], environment: &[(String, String)]) -> ExitCode {
    match arguments.get(1).map(String::as_str) {
        Some("gateway" | "grpc-proxy") => command::run(arguments),
        Some("service") => service::run(&arguments[1..]),
        _ => store::etcd::run(arguments, environment, store::member::serve),
    }
}
