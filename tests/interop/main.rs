//! Interoperability tests with etcd's official clients.
//!
//! One module per language. Each builds a small program that runs its scenarios against a fresh server and prints `ok
//! <scenario>` for each. `PINTLE_TEST_ETCD` selects another server that takes etcd's flags: every test here passes
//! against the real etcd.
//!
//! A missing toolchain fails the test that needs it, saying what to install.

#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod apiserver;
mod go;
mod java;
mod node;
mod program;
mod python;
mod rust;
