//! The product's private modules, compiled again from their source files, so that no crate has to export its parsers.
//!
//! Those of snapshots and tokens are visible only to their parent module, so [`crate::snapshot`] and [`crate::token`]
//! include them.

#![allow(
    dead_code,
    unused_imports,
    unreachable_pub,
    reason = "the targets use only the parsers"
)]

#[path = "../../../libs/kube/streams/src"]
pub(crate) mod streams {
    pub(crate) mod pipe;
    pub(crate) mod spdy;
}

#[path = "../../../node/runtime/src"]
pub(crate) mod runtime {
    pub(crate) mod mode;
    pub(crate) mod rootless;

    pub(crate) mod image {
        pub(crate) mod digest;
        mod error;
        pub(crate) mod layer;
        mod reference;
        mod table;

        use error::Error;
    }
}

#[path = "../../../src/state"]
pub(crate) mod state {
    pub(crate) mod data_dir {
        pub(crate) mod cluster_files;
    }

    /// The module of snapshot names imports this function. The real one would bring most of the binary with it.
    pub(crate) mod certificates {
        pub(crate) fn cluster_id(_: &str) -> Option<String> {
            unreachable!("parsing a snapshot reads no data directory")
        }
    }
}
