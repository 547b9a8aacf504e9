//! Authentication and role-based access control (RBAC) of the v3 API. Users, roles and permissions are replicated; each
//! member authenticates requests locally.
//!
//! ```text
//! replicated, changed by commands alone          local to a member
//! Tables ── users ── roles ── Ranges             Tokens     token → user (simple), or Jwt
//!    what a Caller may read, write, administer   Passwords  bcrypt, with a cache
//! ```
//!
//! A request is authorized where it is executed: a read under the lock that it reads with, a write in log order, using
//! the user and auth revision recorded in its command (see [`Caller`]). So no auth change can come between the check
//! and the operation, and every member reaches the same result.

mod caller;
mod error;
mod jwt;
mod passwords;
mod ranges;
mod roles;
mod scheme;
mod tables;
mod tokens;
mod users;

pub use caller::Caller;
pub use error::Error;
pub(crate) use error::OptionsError;
pub(crate) use jwt::Jwt;
pub(crate) use passwords::Passwords;
pub use scheme::Scheme;
pub(crate) use tables::Tables;
pub(crate) use tokens::{Notice, Tokens};
pub(crate) use tokens::{assigned_at, letters, simple};

/// The user, and the role, that may do everything.
pub(crate) const ROOT: &str = "root";

#[cfg(test)]
mod tests;
