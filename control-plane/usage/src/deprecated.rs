//! Deprecated aliases of renamed public items.

#![allow(deprecated, reason = "aliases of released names")]

use api::status::Status;
use serde_json::Value;

use crate::{Query, Usage};

/// The former name of [`Query`].
#[deprecated(note = "renamed to `Query`")]
pub type Asked = Query;

impl Usage {
    /// The former name of [`Usage::serve`].
    ///
    /// # Errors
    /// As [`Usage::serve`].
    #[deprecated(note = "renamed to `serve`")]
    pub async fn answer(&self, query: &Query) -> Result<Value, Status> {
        self.serve(query).await
    }
}
