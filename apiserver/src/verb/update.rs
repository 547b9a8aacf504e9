//! The UPDATE verb (PUT): replaces an object.

use api::status::Reason;
use bytes::Bytes;
use http::Response;
use serde_json::Value;

use super::admit::Admission;
use super::decode::{self, Expected};
use super::store::{Change, Found, Written};
use super::{baseline, create, owners, rules, store, strategy, unenforced};
use crate::admission::Operation;
use crate::answer;
use crate::cache::Cache;
use crate::call::Call;
use crate::fault::Result;
use crate::serve::Body;

/// Attempts to write an object that others create and delete at the same time.
const TRIES: usize = 8;

/// Replaces an object by that of the body. Some resources create it if it does not exist.
///
/// # Errors
/// It is none, is refused, has changed meanwhile, or is not there.
pub async fn update(cache: &Cache, call: &Call, body: &Bytes) -> Result<Response<Body>> {
    let expected = Expected {
        kind: call.endpoint.gvk(),
        schema: call.schema()?,
    };
    let mut object = decode::object(call, body, &expected)?;
    rules::match_name(call, &mut object)?;
    create::match_namespace(call, &mut object)?;
    let rest = call.rest();
    let may_create = call.part.is_none() && strategy::allows_create_on_update(&call.endpoint);
    for _ in 0..TRIES {
        let mut is_absent = false;
        let written = store::update_charged(cache, call, &rest, |found| {
            is_absent = found.is_none();
            let found = found.ok_or_else(|| call.not_found())?;
            change(cache, call, found, object.clone())
        });
        match written.await {
            Ok(Written { object, .. }) => return answer::object(call, 200, &object),
            Err(status) if may_create && is_absent && status.reason == Reason::NotFound => {}
            Err(status) => return Err(status),
        }
        rules::check_uid(call, &object, "")?;
        create::may_create(call)?;
        let mut new = object.clone();
        crate::object::set(&mut new, "resourceVersion", None);
        match create::insert(cache, call, new).await {
            Err(status) if status.reason == Reason::AlreadyExists => {}
            outcome => return answer::object(call, 201, &outcome?),
        }
    }
    Err(call.stale())
}

/// What a new form of an object comes to.
///
/// # Errors
/// Admission or validation rejects the update.
pub fn change(cache: &Cache, call: &Call, found: &Found, mut new: Value) -> Result<Change> {
    baseline::align(call, found, &mut new)?;
    new = owners::written(call, Some(&found.object), new)?;
    tracked(cache, call, found, new)
}

/// Admits and validates an update whose `managedFields` are already set.
///
/// # Errors
/// Admission or validation rejects the update.
pub fn tracked(cache: &Cache, call: &Call, found: &Found, mut new: Value) -> Result<Change> {
    let admission = Admission::new(cache, call, Operation::Update);
    baseline::align(call, found, &mut new)?;
    let old = baseline::of(call, found, &new)?;
    admission.admit(&mut new, Some(&old.object))?;
    rules::prepare_update(call, &mut new, &old)?;
    admission.validate(Some(&new), Some(&old.object))?;
    if rules::is_released(&new) {
        return Ok(Change::Delete);
    }
    unenforced::warn(call, &new);
    // A write that does nothing does not count as one.
    let new = api::apply::keep_times(&found.object, new);
    if new == found.object {
        return Ok(Change::Keep(new));
    }
    Ok(Change::Write(new))
}
