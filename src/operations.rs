//! What an operator or a server does to a cluster: backup, restore, key rotation, upgrade and membership.

pub(crate) mod admin;
pub(crate) mod backup;
pub(crate) mod cluster_record;
pub(crate) mod health;
pub(crate) mod join_token;
pub(crate) mod key_rotation;
pub(crate) mod members;
pub(crate) mod upgrade;
pub(crate) mod volume_backup;
pub(crate) mod volumes;
