//! The earlier releases (docs/upgrades.md).

/// A release's number and commit.
pub(crate) struct Release {
    pub(crate) version: &'static str,
    pub(crate) commit: &'static str,
}

/// The oldest first.
pub(crate) const RELEASES: [Release; 2] = [
    Release {
        version: "0.1.0",
        commit: "565fbf1b2f91e7d25a528c05f032db57a3298838",
    },
    Release {
        version: "0.1.1",
        commit: "a2a95164ad9acca8463e4aa3806f632593ee3097",
    },
];
