//! `ResourceQuota`: what a namespace holds, and asks for, stays within its quotas.
//!
//! A write is charged before the object is stored: [`charge`] says what becomes of the status of which
//! quota, and whoever calls it writes that, each with the resource version of the quota that was judged.
//! If a quota has changed meanwhile, the charge is asked for again with the newest form of the quotas whose
//! writes failed, up to [`TRIES`] times in all. If the object is not stored in the end, or less is needed,
//! the quota controller sets that right: it counts again with [`api::quota::status()`].

mod charge;

use serde_json::Value;

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use crate::fault::Result;

pub use charge::{Charge, charge};

#[allow(deprecated, reason = "alias of a released name")]
pub use crate::deprecated::in_admission_quota::*;

/// The plugin's name.
pub const NAME: &str = "ResourceQuota";

/// How often upstream tries to charge a quota that others change at the same time.
pub const TRIES: usize = 4;

/// The `ResourceQuota` admission plugin. It validates nothing in the chain, because a charge is a write: see
/// [`charge`].
#[derive(Clone, Copy, Debug, Default)]
pub struct ResourceQuota;

impl Plugin for ResourceQuota {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        matches!(operation, Operation::Create | Operation::Update)
    }

    fn validate(&self, _: &Request<'_>, _: Option<&Value>, _: &dyn Lookup) -> Result<()> {
        Ok(())
    }
}

impl api::quota::Attributes for Request<'_> {
    fn is_create(&self) -> bool {
        self.operation == Operation::Create
    }

    fn is_update(&self) -> bool {
        self.operation == Operation::Update
    }

    fn subresource(&self) -> &str {
        self.subresource
    }

    fn old_object(&self) -> &Value {
        self.previous()
    }
}

#[cfg(test)]
mod tests;
