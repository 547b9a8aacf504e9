//! Cluster membership: members and their IDs, bootstrap, and runtime reconfiguration.

mod change;
mod conf;
pub(crate) mod conf_change;
mod error;
pub mod id;
mod initial;
mod join;
mod member;
mod members;
mod reconfigure;
pub mod strict;
mod versions;

pub use change::{Changed, MemberChange, change, check_learners};
pub use conf::Conf;
pub use error::Error;
pub use initial::{Initial, InitialError};
pub(crate) use join::check_unstarted;
pub use join::{JoinError, Joined, Remote, check_new, join};
pub use member::Member;
pub use members::Members;
pub use reconfigure::ConfError;
pub use versions::{DowngradeError, Version, Versions};
