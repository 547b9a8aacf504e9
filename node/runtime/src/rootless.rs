//! Rootless mode: the runtime itself runs in a user namespace, and so is not the host's root.

use std::fs;
use std::sync::LazyLock;

/// Whether this process is in a user namespace. Init must make the first call while it has the node's `/proc`.
pub(crate) fn in_user_namespace() -> bool {
    static CACHED: LazyLock<bool> = LazyLock::new(|| {
        fs::read_to_string("/proc/self/uid_map")
            .is_ok_and(|map| !map.split_whitespace().eq(["0", "0", "4294967295"]))
    });
    *CACHED
}

/// The prefix of overlayfs' extended attributes. Only the host's root may use `trusted` ones.
pub(crate) fn overlay_prefix() -> &'static str {
    match in_user_namespace() {
        true => "user.overlay.",
        false => "trusted.overlay.",
    }
}

/// The extended attribute of a directory that hides the layers below it.
pub(crate) fn opaque_attribute() -> &'static str {
    match in_user_namespace() {
        true => "user.overlay.opaque",
        false => "trusted.overlay.opaque",
    }
}
