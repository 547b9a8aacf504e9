//! The text formats that CEL functions read and write, with the syntax and error messages of their Go originals.

pub(crate) mod float;
pub(crate) mod ip;
pub(crate) mod named;
pub(crate) mod semver;
pub(crate) mod time;
pub(crate) mod url;
