//! The JSON, YAML and protobuf codecs of API objects, all driven by [`crate::schema`].
//!
//! Every encoding is decoded to the same *canonical* tree: the JSON that Go prints after decoding the object into its
//! struct. So unknown fields are dropped (unless the type preserves them), as are `null` and the empty values that Go
//! omits. Empty values that Go prints are present (`""`, `0`, `false`, `null` for an absent list, an object for a
//! struct that is not a pointer). Quantities, times, durations and bytes have one spelling.
//!
//! ```text
//! JSON ──json::read──┐
//! YAML ──yaml::read──┼─► canonical tree ──protobuf::write──► protobuf ──envelope::join──► k8s\0…
//! protobuf ─ ::read ─┘        ▲
//!                    any tree ┘ normalize
//! ```
//!
//! Nesting is bounded in all of them: by [`MAX_NESTING`] where a type describes the values, and by
//! [`nesting::STORED_NESTING`] where none does.

mod bytes;
mod canon;
pub mod envelope;
mod error;
pub mod items;
pub mod json;
mod leaf;
mod names;
pub mod nesting;
mod normal;
pub mod protobuf;
mod time;
pub mod yaml;

use serde_json::Value;

pub use error::DecodeError;
pub(crate) use error::EncodeError;
pub use gocompat::duration::{format as print_duration, parse as parse_duration};
pub use normal::{normalize, normalize_strictly};

/// An object that is written nests at most so deep, apart from its managed fields. Go's bound for JSON is
/// 10,000; no kind comes near this one, and a thread's stack holds it.
pub const MAX_NESTING: usize = 256;

/// Checks that a text is a time that Kubernetes reads.
///
/// # Errors
///
/// With Go's message.
pub fn check_time(text: &str) -> Result<(), DecodeError> {
    time::parse(text).map(drop)
}

/// Decodes the text of a `MicroTime` to its canonical value, or `None` if it is malformed.
#[must_use]
pub fn read_micro_time(text: &str) -> Option<Value> {
    Some(leaf::print_moment(time::parse_micro(text).ok()?, true))
}

/// A decoded object.
#[derive(Clone, Debug, PartialEq)]
pub struct Read {
    /// The canonical tree.
    pub value: Value,
    /// The strict decoding errors for unknown and duplicate fields, at most 100, with Kubernetes' messages and order.
    pub problems: Vec<String>,
}
