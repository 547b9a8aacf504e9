//! What `pintle service` and `etcd service` share: the syntax of systemd's units, their files, and `systemctl`.

mod error;

pub mod files;
pub mod syntax;
pub mod systemctl;

pub use error::Error;
