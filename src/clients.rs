//! Clients of other programs. They know nothing of a data directory beyond the credentials in it.

pub(crate) mod exchange;
pub(crate) mod image_import;
pub(crate) mod image_source;
pub(crate) mod restic;
pub(crate) mod store;
