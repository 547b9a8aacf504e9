//! Deprecated aliases of released names.

#![allow(deprecated, reason = "aliases refer to each other")]

pub(crate) mod in_view_requests {
    use api::resource_list::ResourceList;
    use reconcile::pod_resources::{RawList, parse};

    /// Moved to [`parse`].
    #[deprecated(note = "moved to `reconcile::pod_resources::parse`")]
    #[must_use]
    pub fn read(list: Option<&RawList>) -> ResourceList {
        parse(list)
    }
}
