//! The `scale` subresource of custom resources.

use api::crd::ScaleError;
use serde_json::Value;

use super::Custom;
use crate::fault::{Result, Status};

/// Returns an object's `Scale`; `for_update` is set when it is about to be changed.
///
/// # Errors
/// The value at the replicas path is not a number.
pub(crate) fn scale_of(custom: &Custom, object: &Value, for_update: bool) -> Result<Value> {
    let paths = custom.scale.as_ref().ok_or_else(Status::no_such_resource)?;
    let result = if for_update {
        paths.read_for_update(object)
    } else {
        paths.read(object).map(|(scale, _)| scale)
    };
    result.map_err(to_status)
}

/// Copies the replicas of a `Scale` into an object.
///
/// # Errors
/// The `Scale` has no replicas, or they cannot be set at the replicas path.
pub(crate) fn set_scale(custom: &Custom, object: &mut Value, scale: &Value) -> Result<()> {
    let paths = custom.scale.as_ref().ok_or_else(Status::no_such_resource)?;
    paths.write(object, scale).map_err(to_status)
}

#[expect(
    clippy::needless_pass_by_value,
    reason = "map_err passes the error by value"
)]
fn to_status(error: ScaleError) -> Status {
    Status::bad_request(error.to_string())
}
