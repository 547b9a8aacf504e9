//! The paths that are the same on every node.

/// The same in a clone, so that paths in objects and records stay right.
pub(crate) const DATA_DIR: &str = "/var/lib/pintle";
/// The cluster's image archives.
pub(crate) const IMAGES_DIR: &str = "/run/node/images";
/// A directory with `pintle` in it.
pub(crate) const BIN_DIR: &str = "/run/node/bin";
/// A config file that names the data directory, for commands on the node.
pub(crate) const CONFIG: &str = "/run/node/config.yaml";
/// The directory of the binary. The runtime cannot put a file that is a mount behind an overlay.
pub(super) const PROGRAM_DIR: &str = "/run/node/program";
pub(super) const OLD_SYS: &str = "/run/node/sys";
pub(super) const ETC_LAYERS: &str = "/run/node/etc";
