//! Files that people write, as trees in which every value has its line: config files and cluster files.

pub(crate) mod item;
pub(crate) mod problem;
pub(crate) mod yaml;
