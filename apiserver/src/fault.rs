//! The error type of request handlers, [`Status`], and its conversion from storage errors.

pub use api::status::Status;

use crate::cache::NotFresh;
use crate::storage::StoreError;

/// A result whose error is an API `Status`.
pub type Result<T> = std::result::Result<T, Status>;

/// The `Retry-After` of a temporary failure, in seconds.
const RETRY_AFTER: u32 = 1;

impl From<StoreError> for Status {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Compacted => {
                Self::expired("The resourceVersion for the provided list is too old.")
            }
            StoreError::Future => Self::timeout("Too large resource version", RETRY_AFTER),
            StoreError::TooLarge => Self::request_entity_too_large("limit is 3145728"),
            StoreError::Unavailable(why) => {
                Self::unavailable(format!("failed to reach the store: {why}"))
            }
            StoreError::Other(why) => Self::internal(why),
        }
    }
}

impl From<NotFresh> for Status {
    fn from(late: NotFresh) -> Self {
        let number = |revision: i64| u64::try_from(revision).unwrap_or(0);
        Self::resource_version_too_large(number(late.asked), number(late.current), RETRY_AFTER)
    }
}
