//! The ResourceQuota charges of a request. It pays each quota once, however often its write is attempted.
//!
//! Nothing is refunded: the quota controller may have removed the charge already, and corrects what is left.

use std::collections::HashMap;

use api::resource_list::{self, ResourceList};
use serde_json::Value;

use super::Admission;
use super::lookup::CacheLookup;
use crate::admission::Lookup as _;
use crate::admission::quota::{self, Charge};
use crate::fault::Result;
use crate::object;

/// Usage by the UID of its quota.
pub(super) type Amounts = HashMap<String, ResourceList>;

impl Admission<'_> {
    /// Whether a write adds to a quota. A dry run never does, and fails here if it would exceed one.
    pub(in crate::verb) fn needs_charge(
        &self,
        object: &Value,
        old: Option<&Value>,
    ) -> Result<bool> {
        match self.cached_charges(object, old) {
            Ok(charges) => Ok(!charges.is_empty()),
            Err(status) if self.ctx.query.is_dry_run() => Err(status),
            // The stored quotas decide.
            Err(_) => Ok(true),
        }
    }

    /// Checks a write against the cached quotas, without charging them.
    pub(in crate::verb) fn cached_charges(
        &self,
        object: &Value,
        old: Option<&Value>,
    ) -> Result<Vec<Charge>> {
        let namespace = &self.ctx.info.namespace;
        if namespace.is_empty() || !self.ctx.shared.admission.enforces_quota() {
            return Ok(Vec::new());
        }
        let quotas = CacheLookup(self.cache).list("", "resourcequotas", namespace);
        self.evaluate(&quotas, object, old)
    }

    /// Charges the stored quotas. Each further round means that another writer has made progress.
    pub(in crate::verb) async fn pay(&self, object: &Value, old: Option<&Value>) -> Result<()> {
        let cache = self.cache;
        let namespace = &self.ctx.info.namespace;
        loop {
            let add = |quotas: &mut [Value]| self.add_usage(quotas, object, old);
            let batch = cache
                .quota_batches
                .edit(cache.store(), cache.prefix(), namespace, add);
            let (added, unwritten) = batch.await?;
            let mut added = match added {
                Ok(added) => added,
                Err(status) if unwritten.is_empty() => return Err(status),
                // The charges that left no room were not all written.
                Err(_) => continue,
            };
            let is_complete = unwritten.iter().all(|uid| !added.contains_key(uid));
            added.retain(|uid, _| !unwritten.contains(uid));
            self.paid.lock().extend(added);
            if is_complete {
                return Ok(());
            }
        }
    }

    /// Adds the request's usage to all quotas or to none, in place of what it has paid. Returns the amounts that changed.
    fn add_usage(
        &self,
        quotas: &mut [Value],
        object: &Value,
        old: Option<&Value>,
    ) -> Result<Amounts> {
        let paid = self.paid.lock();
        let unpaid: Vec<Value> = quotas.iter().map(|it| without_paid(it, &paid)).collect();
        let charges = self.evaluate(&unpaid, object, old)?;
        let mut added = Amounts::new();
        for (quota, unpaid) in quotas.iter_mut().zip(&unpaid) {
            let Some(charge) = charges.iter().find(|it| it.name == object::name(unpaid)) else {
                continue;
            };
            let mut amount = used(&charge.status);
            resource_list::saturating_sub(&mut amount, &used(&unpaid["status"]));
            let uid = object::metadata_str(unpaid, "uid");
            if paid.get(uid) != Some(&amount) {
                quota["status"] = charge.status.clone();
                added.insert(uid.to_owned(), amount);
            }
        }
        Ok(added)
    }

    fn evaluate(
        &self,
        quotas: &[Value],
        object: &Value,
        old: Option<&Value>,
    ) -> Result<Vec<Charge>> {
        if quotas.is_empty() {
            return Ok(Vec::new());
        }
        self.with(object::name(object), old, |request, lookup| {
            quota::charge(request, object, quotas, lookup, self.ctx.now)
        })
    }
}

fn used(status: &Value) -> ResourceList {
    resource_list::from_json(&status["used"])
}

fn without_paid(quota: &Value, paid: &Amounts) -> Value {
    let mut quota = quota.clone();
    if let Some(amount) = paid.get(object::metadata_str(&quota, "uid")) {
        let mut usage = used(&quota["status"]);
        for (name, total) in &mut usage {
            if let Some(part) = amount.get(name).filter(|part| **part <= *total) {
                total.sub(part);
            }
        }
        quota["status"]["used"] = resource_list::to_json(&usage);
    }
    quota
}
