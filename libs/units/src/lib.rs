//! What `pintle service` and `etcd service` share: the syntax of systemd's units, their files, and `systemctl`.

mod error;

#[doc(hidden)]
pub mod files;
#[doc(hidden)]
pub mod syntax;
#[doc(hidden)]
pub mod systemctl;

#[doc(hidden)]
pub use error::Error;
