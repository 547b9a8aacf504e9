//! `ResourceQuota` admission plugin: keeps a namespace's objects and resource requests within its quotas.
//!
//! A write is charged before the object is stored: [`charge`] computes the new status of each affected quota, and the
//! caller writes them, each conditional on the resource version it was computed from. On a conflict the charge is
//! recomputed with the latest version of the quotas whose writes failed. If the object
//! is not stored after all, or uses less, the quota controller corrects the usage with [`api::quota::status()`].

mod charge;

use serde_json::Value;

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use crate::fault::Result;

pub(crate) use charge::{Charge, charge};

/// The plugin's name.
pub(crate) const NAME: &str = "ResourceQuota";

/// The `ResourceQuota` admission plugin. It validates nothing in the chain, because a charge is a write: see
/// [`charge`].
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ResourceQuota;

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
