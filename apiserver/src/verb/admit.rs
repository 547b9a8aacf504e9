//! Runs the admission chain for a verb, and writes its ResourceQuota charges.

use std::pin::Pin;

use serde_json::Value;

use super::store::{self, Change};
use crate::admission::quota::{self, Charge};
use crate::admission::{Lookup, Notes, Operation, PermissionCheck, Request};
use crate::authz::{Attributes, Decision};
use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::storage::keys;

/// How many times a quota charge is tried when its status update conflicts.
const TRIES: usize = 16;

/// Looks up objects for admission plugins in the watch cache.
struct CacheLookup<'a>(&'a Cache);

impl Lookup for CacheLookup<'_> {
    fn get(&self, group: &str, resource: &str, namespace: &str, name: &str) -> Option<Value> {
        let bucket = self.0.bucket(&keys::resource_prefix(group, resource));
        let key = if namespace.is_empty() {
            name.to_owned()
        } else {
            format!("{namespace}/{name}")
        };
        bucket.get(&key)?.tree().ok()
    }

    fn list(&self, group: &str, resource: &str, namespace: &str) -> Vec<Value> {
        let snapshot = self.0.snapshot(&keys::resource_prefix(group, resource));
        let prefix = if namespace.is_empty() {
            String::new()
        } else {
            format!("{namespace}/")
        };
        let entries = snapshot.from(&prefix, "");
        entries.filter_map(|entry| entry.tree().ok()).collect()
    }
}

/// The admission chain, bound to one request.
pub struct Admission<'a> {
    cache: &'a Cache,
    ctx: &'a RequestContext,
    operation: Operation,
    notes: Notes,
}

impl<'a> Admission<'a> {
    /// Binds the admission chain to a request and its operation.
    #[must_use]
    pub fn new(cache: &'a Cache, ctx: &'a RequestContext, operation: Operation) -> Self {
        Self {
            cache,
            ctx,
            operation,
            notes: Notes::default(),
        }
    }

    fn with<T>(
        &self,
        name: &str,
        old: Option<&Value>,
        then: impl FnOnce(&Request<'_>, &dyn Lookup) -> Result<T>,
    ) -> Result<T> {
        let ctx = self.ctx;
        let info = &ctx.info;
        // Of a namespace itself the namespace is its name.
        let is_namespace = info.group.is_empty() && info.resource == "namespaces";
        let namespace = if is_namespace { name } else { &info.namespace };
        let may = |ask: &PermissionCheck<'_>| {
            let what = Attributes {
                user: &ctx.user,
                verb: ask.verb,
                namespace: ask.namespace,
                group: ask.group,
                version: ask.version,
                resource: ask.resource,
                subresource: "",
                name: ask.name,
                is_resource: true,
                path: "",
                fields: &[],
            };
            matches!(ctx.shared.gate.authorize(&what), Decision::Allow(_))
        };
        let kind = ctx
            .part
            .as_ref()
            .map_or(&ctx.endpoint.kind, |part| &part.kind);
        let request = Request {
            operation: self.operation,
            group: &info.group,
            version: &info.version,
            resource: &info.resource,
            subresource: &info.subresource,
            kind,
            namespace,
            name,
            user: &ctx.user,
            is_dry: ctx.is_dry()?,
            options: None,
            old,
            may: &may,
            notes: &self.notes,
        };
        let outcome = then(&request, &CacheLookup(self.cache));
        for warning in std::mem::take(&mut *self.notes.warnings.lock()) {
            ctx.warn(warning);
        }
        outcome
    }

    /// Admits the deletion of an existing object.
    ///
    /// # Errors
    /// An admission plugin rejects the request.
    pub fn delete(&self, name: &str, old: &Value) -> Result<()> {
        let chain = &self.ctx.shared.admission;
        self.with(name, Some(old), |request, lookup| {
            chain.delete(request, lookup)
        })
    }

    /// Runs the mutating phase, before the kind's strategy.
    ///
    /// # Errors
    /// An admission plugin rejects the request.
    pub fn admit(&self, object: &mut Value, old: Option<&Value>) -> Result<()> {
        let name = crate::object::name(object).to_owned();
        let chain = &self.ctx.shared.admission;
        self.with(&name, old, |request, lookup| {
            chain.admit(request, object, lookup)
        })
    }

    /// Admits a create on a subresource of the addressed object, such as a token.
    ///
    /// # Errors
    /// An admission plugin rejects the request.
    pub async fn admit_part(&self, object: &mut Value) -> Result<()> {
        let mut admitted = object.clone();
        if self.part(&mut admitted).is_ok() {
            *object = admitted;
            return Ok(());
        }
        // What the cache has may be old.
        self.cache.catch_up().await?;
        self.part(object)
    }

    fn part(&self, object: &mut Value) -> Result<()> {
        let chain = &self.ctx.shared.admission;
        self.with(&self.ctx.info.name, None, |request, lookup| {
            chain.admit(request, object, lookup)?;
            chain.validate(request, Some(object), lookup)
        })
    }

    /// Runs the validating phase, after the kind's strategy. A deletion has no new object.
    ///
    /// # Errors
    /// An admission plugin rejects the request.
    pub fn validate(&self, object: Option<&Value>, old: Option<&Value>) -> Result<()> {
        let name = object
            .or(old)
            .map(crate::object::name)
            .unwrap_or_default()
            .to_owned();
        let chain = &self.ctx.shared.admission;
        self.with(&name, old, |request, lookup| {
            chain.validate(request, object, lookup)
        })
    }

    /// Charges the quotas of the namespace for an object that is about to be stored.
    ///
    /// # Errors
    /// It exceeds one; the store cannot be written.
    pub async fn charge(&self, object: &Value, old: Option<&Value>) -> Result<()> {
        if !self.ctx.shared.admission.counts() {
            return Ok(());
        }
        'again: for _ in 0..TRIES {
            let charges = {
                let quotas =
                    CacheLookup(self.cache).list("", "resourcequotas", &self.ctx.info.namespace);
                if self.ctx.info.namespace.is_empty() || quotas.is_empty() {
                    return Ok(());
                }
                let name = crate::object::name(object);
                self.with(name, old, |request, _| {
                    quota::charge(request, object, &quotas, self.ctx.now)
                })?
            };
            for charge in charges {
                if !self.write(&charge).await? {
                    continue 'again;
                }
            }
            return Ok(());
        }
        Err(Status::internal(
            "failed to update ResourceQuota status: too many conflicts",
        ))
    }

    /// Writes a quota's new usage. Returns `false` if the quota has changed meanwhile.
    ///
    /// The future is boxed because the call is recursive: writes charge quotas, and this is a write.
    fn write<'b>(
        &'b self,
        charge: &'b Charge,
    ) -> Pin<Box<dyn Future<Output = Result<bool>> + Send + 'b>> {
        Box::pin(self.written(charge))
    }

    async fn written(&self, charge: &Charge) -> Result<bool> {
        let shared = &self.ctx.shared;
        let served = shared.served();
        let endpoint = served
            .find("", "v1", "resourcequotas")
            .ok_or_else(Status::no_such_resource)?;
        let ctx = self
            .ctx
            .of_own(endpoint.clone(), &charge.namespace, &charge.name);
        let mut is_same = true;
        let rest = ctx.rest();
        let written = store::update(self.cache, &ctx, &rest, |found| {
            let found = found.ok_or_else(|| ctx.not_found())?;
            is_same =
                crate::object::text(&found.object, "resourceVersion") == charge.resource_version;
            let mut object = found.object.clone();
            if !is_same {
                return Ok(Change::Keep(object));
            }
            object["status"] = charge.status.clone();
            Ok(Change::Write(object))
        });
        let written = written.await?;
        if !is_same {
            // What the cache has is older: it is to be as new as what was found before it is asked again.
            let revision = crate::object::text(&written.object, "resourceVersion")
                .parse()
                .unwrap_or(0);
            self.cache.reach(revision).await?;
        }
        Ok(is_same)
    }
}
