//! The `scale` subresource of custom resources.

use api::crd::ScaleError;
use serde_json::Value;

use super::Custom;
use crate::fault::{Result, Status};

/// The scale of an object; for a write that changes it if `for_update`.
///
/// # Errors
/// Something else than a number stands where it says how many it wants.
pub fn scale_of(custom: &Custom, object: &Value, for_update: bool) -> Result<Value> {
    let paths = custom.scale.as_ref().ok_or_else(Status::no_such_resource)?;
    let made = if for_update {
        paths.read_for_update(object)
    } else {
        paths.read(object).map(|(scale, _)| scale)
    };
    made.map_err(refuse)
}

/// Puts the replicas of a scale into an object.
///
/// # Errors
/// It says none, or there is no room for them.
pub fn set_scale(custom: &Custom, object: &mut Value, scale: &Value) -> Result<()> {
    let paths = custom.scale.as_ref().ok_or_else(Status::no_such_resource)?;
    paths.write(object, scale).map_err(refuse)
}

#[expect(
    clippy::needless_pass_by_value,
    reason = "map_err passes the error by value"
)]
fn refuse(error: ScaleError) -> Status {
    Status::bad_request(error.to_string())
}
