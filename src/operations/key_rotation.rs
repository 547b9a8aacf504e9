//! The protocol between `pintle keys rotate` and the running servers, and the servers' side of it.

pub(crate) mod follow;
pub(crate) mod objects;
pub(crate) mod parcel;
pub(crate) mod plan;
