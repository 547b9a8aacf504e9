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
pub(crate) mod strict;
mod versions;

pub use change::{Changed, MemberChange};
pub(crate) use change::{change, check_learners};
pub(crate) use conf::Conf;
pub use error::Error;
pub use initial::{Initial, InitialError};
pub(crate) use join::check_unstarted;
pub(crate) use join::{JoinError, check_new};
pub use join::{Remote, join};
pub use member::Member;
pub use members::Members;
pub(crate) use reconfigure::ConfError;
pub use versions::Version;
pub(crate) use versions::{DowngradeError, Versions};
