//! Runs the admission chain for a verb, and writes its ResourceQuota charges.
//!
//! A verb [begins](Admission::begin) admission, then calls [`Admission::mutate`] before the kind's strategy and
//! [`Admission::check`] after it. The synchronous methods run only the built-in plugins.

mod charge;
mod connect;
mod dynamic;
pub(super) mod lookup;
mod refresh;

use serde_json::Value;

pub(crate) use self::connect::connect;
use self::lookup::CacheLookup;
pub(super) use self::refresh::{refresh, refresh_for_access_check};
use super::deletion::Options;
use crate::admission::dynamic::Scope;
use crate::admission::{Lookup, Notes, Operation, PermissionCheck, Request};
use crate::annotations;
use crate::authz::{Attributes, Decision};
use crate::cache::{Cache, Wait};
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;

/// The admission chain, bound to one request.
pub(crate) struct Admission<'a> {
    cache: &'a Cache,
    ctx: &'a RequestContext,
    operation: Operation,
    notes: Notes,
    /// Whether a policy or a webhook may apply to the request.
    is_dynamic: bool,
    /// What earlier attempts of the request have been charged.
    paid: parking_lot::Mutex<charge::Amounts>,
}

impl<'a> Admission<'a> {
    /// Binds the built-in admission plugins to a request and its operation.
    #[must_use]
    pub(crate) fn new(cache: &'a Cache, ctx: &'a RequestContext, operation: Operation) -> Self {
        Self {
            cache,
            ctx,
            operation,
            notes: Notes::default(),
            is_dynamic: false,
            paid: parking_lot::Mutex::default(),
        }
    }

    /// Binds the whole chain to a request and its operation.
    ///
    /// Policies and webhooks do not see the server's own writes, so none can keep it from starting. Where one may see
    /// an existing object, that is refreshed first: a call cannot be taken back if it was stale.
    ///
    /// # Errors
    /// The store is unreachable.
    pub(crate) async fn begin(
        cache: &'a Cache,
        ctx: &'a RequestContext,
        operation: Operation,
    ) -> Result<Self> {
        let mut admission = Self::new(cache, ctx, operation);
        if ctx.is_loopback() {
            return Ok(admission);
        }
        if !cache.is_filled() {
            // Until then there seem to be no webhooks.
            cache.filled().await;
        }
        cache
            .check_admission_objects(&ctx.info.namespace)
            .map_err(Status::internal)?;
        let scope = Scope {
            operation,
            resource: &ctx.endpoint,
            subresource: &ctx.info.subresource,
        };
        admission.is_dynamic = ctx.shared.admission.dynamic().apply(cache, scope);
        if admission.is_dynamic && (operation != Operation::Create || ctx.part.is_some()) {
            let view = cache.latest(Wait::Short).await?;
            view.load(&ctx.endpoint.folder, &ctx.rest()).await?;
        }
        if cache.may_be_lagging() {
            Box::pin(refresh::behind_lag(cache, ctx)).await?;
            admission.is_dynamic = ctx.shared.admission.dynamic().apply(cache, scope);
        }
        Ok(admission)
    }

    pub(crate) fn operation(&self) -> Operation {
        self.operation
    }

    /// Whether a policy or a webhook may apply to the request.
    pub(crate) fn is_dynamic(&self) -> bool {
        self.is_dynamic
    }

    /// Runs the whole mutating phase of an update, before the kind's strategy.
    ///
    /// # Errors
    /// An admission plugin rejects the request.
    pub(crate) async fn mutate(&self, object: &mut Value, old: &Value) -> Result<()> {
        let name = crate::object::name(object).to_owned();
        self.admit_as(&name, object, Some(old))?;
        if self.is_dynamic {
            Box::pin(self.mutate_dynamic(&name, object, Some(old))).await?;
        }
        Ok(())
    }

    /// Like [`Admission::mutate`], for a create. `original` returns the unmutated object again, for a retry.
    pub(super) async fn mutate_new(
        &self,
        object: &mut Value,
        original: impl FnOnce() -> Result<Value>,
    ) -> Result<()> {
        let name = crate::object::name(object).to_owned();
        if self.admit_as(&name, object, None).is_err() {
            // The cache may be stale: the namespace may have been created just now.
            *object = original()?;
            Box::pin(refresh(self.cache, self.ctx, object, Wait::Long)).await?;
            self.admit_as(&name, object, None)?;
        }
        if self.is_dynamic {
            Box::pin(self.mutate_dynamic(&name, object, None)).await?;
        }
        Ok(())
    }

    /// Runs the whole validating phase, after the kind's strategy. Quotas are not charged here.
    ///
    /// # Errors
    /// An admission plugin rejects the request.
    pub(crate) async fn check(&self, object: &Value, old: Option<&Value>) -> Result<()> {
        self.validate(Some(object), old)?;
        if self.is_dynamic {
            Box::pin(self.check_dynamic(crate::object::name(object), object, old)).await?;
        }
        Ok(())
    }

    /// Runs both whole phases for the deletion of an existing object.
    ///
    /// # Errors
    /// An admission plugin rejects the request.
    pub(crate) async fn check_delete(
        &self,
        name: &str,
        old: &Value,
        options: &Options,
    ) -> Result<()> {
        match self.is_dynamic {
            true => Box::pin(self.delete_dynamic(name, old, options)).await,
            false => self.delete(name, old),
        }
    }

    /// Returns the namespace of the request, which for a Namespace is its name.
    fn namespace<'b>(&'b self, name: &'b str) -> &'b str {
        let info = &self.ctx.info;
        match info.group.is_empty() && info.resource == "namespaces" {
            true => name,
            false => &info.namespace,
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
        let namespace = self.namespace(name);
        let may = |check: &PermissionCheck<'_>| {
            let attributes = Attributes {
                user: &ctx.user,
                verb: check.verb,
                namespace: check.namespace,
                group: check.group,
                version: check.version,
                resource: check.resource,
                subresource: "",
                name: check.name,
                is_resource: true,
                path: "",
                fields: &[],
            };
            matches!(ctx.shared.gate.authorize(&attributes), Decision::Allow(_))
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
        for (key, value) in std::mem::take(&mut *self.notes.audit.lock()) {
            annotations::add(&key, || value);
        }
        outcome
    }

    /// Admits the deletion of an existing object.
    ///
    /// # Errors
    /// An admission plugin rejects the request.
    pub(crate) fn delete(&self, name: &str, old: &Value) -> Result<()> {
        let chain = &self.ctx.shared.admission;
        self.with(name, Some(old), |request, lookup| {
            chain.delete(request, lookup)
        })
    }

    /// Runs the built-in plugins of the mutating phase, before the kind's strategy.
    ///
    /// # Errors
    /// An admission plugin rejects the request.
    pub(crate) fn admit(&self, object: &mut Value, old: Option<&Value>) -> Result<()> {
        let name = crate::object::name(object).to_owned();
        self.admit_as(&name, object, old)
    }

    fn admit_as(&self, name: &str, object: &mut Value, old: Option<&Value>) -> Result<()> {
        let chain = &self.ctx.shared.admission;
        self.with(name, old, |request, lookup| {
            chain.admit(request, object, lookup)
        })
    }

    /// Runs both whole phases for a request on a subresource whose object is not stored, such as a token.
    ///
    /// # Errors
    /// An admission plugin rejects the request.
    pub(crate) async fn admit_subresource(&self, object: &mut Value) -> Result<()> {
        let admission = Self::begin(self.cache, self.ctx, self.operation).await?;
        if admission.is_dynamic {
            return Box::pin(admission.subresource_dynamic(object)).await;
        }
        let mut admitted = object.clone();
        if self.admit_built_in(&mut admitted).is_ok() {
            *object = admitted;
            return Ok(());
        }
        // The cache may be stale.
        Box::pin(refresh(self.cache, self.ctx, object, Wait::Long)).await?;
        self.admit_built_in(object)
    }

    async fn subresource_dynamic(&self, object: &mut Value) -> Result<()> {
        let name = match &*self.ctx.info.name {
            "" => crate::object::name(object).to_owned(),
            name => name.to_owned(),
        };
        self.admit_as(&name, object, None)?;
        self.mutate_dynamic(&name, object, None).await?;
        self.with(&name, None, |request, lookup| {
            self.ctx
                .shared
                .admission
                .validate(request, Some(object), lookup)
        })?;
        self.check_dynamic(&name, object, None).await
    }

    fn admit_built_in(&self, object: &mut Value) -> Result<()> {
        let chain = &self.ctx.shared.admission;
        self.with(&self.ctx.info.name, None, |request, lookup| {
            chain.admit(request, object, lookup)?;
            chain.validate(request, Some(object), lookup)
        })
    }

    /// Runs the built-in plugins of the validating phase, after the kind's strategy. A deletion has no new object.
    ///
    /// # Errors
    /// An admission plugin rejects the request.
    pub(crate) fn validate(&self, object: Option<&Value>, old: Option<&Value>) -> Result<()> {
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
}
