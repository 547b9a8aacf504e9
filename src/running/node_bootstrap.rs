//! Both sides of a node's membership: it finds the servers and requests and renews its certificates, which the
//! servers approve and revoke.

pub(crate) mod approver;
pub(crate) mod connection;
pub(crate) mod credentials;
pub(crate) mod csr;
pub(crate) mod discovery;
pub(crate) mod duplicate;
pub(crate) mod epoch;
pub(crate) mod failover;
pub(crate) mod network;
pub(crate) mod own_node;
pub(crate) mod patience;
pub(crate) mod removal;
pub(crate) mod rotation;
pub(crate) mod servers;
pub(crate) mod shared_settings;
pub(crate) mod trust;
pub(crate) mod wrong_clock;
