//! The value of `--endpoint-reconciler-type`.

/// How the API servers of a cluster agree on the addresses behind the Service (`--endpoint-reconciler-type`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub(crate) enum Reconciler {
    /// The addresses that have a live key under `masterleases/` in the store.
    #[default]
    Lease,
    /// This server's address and those already published, at most this many in all.
    MasterCount(usize),
    /// The Endpoints and the EndpointSlice are left alone.
    None,
}
