//! Runs admission policies and webhooks for a verb: builds their attributes, and decodes what they mutate.

use api::schema::{Gvk, builtin};
use api::wire::MAX_NESTING;
use api::wire::nesting::is_too_deep;
use serde_json::{Value, json};

use super::Admission;
use crate::admission::Operation;
use crate::admission::dynamic::{Attributes, Target};
use crate::fault::{Result, Status};
use crate::object;
use crate::verb::convert;
use crate::verb::decode::{self, Expected};
use crate::verb::deletion::{Options, Propagation};

impl Admission<'_> {
    /// Runs the policies and webhooks of the mutating phase, and reinvokes all plugins if required.
    pub(super) async fn mutate_dynamic(
        &self,
        name: &str,
        object: &mut Value,
        old: Option<&Value>,
    ) -> Result<()> {
        let attributes = self.attributes(name, old, self.write_options());
        let managers = object["metadata"].get("managedFields").cloned();
        let built_in = |object: &mut Value| self.admit_as(name, object, old);
        let plugins = self.ctx.shared.admission.dynamic();
        plugins.mutate(&attributes, object, built_in).await?;
        if let Some(mutated) = object["metadata"].get("managedFields")
            && Some(mutated) != managers.as_ref()
            && let Err(why) = api::apply::validate_managed_fields(api::unstructured::items(mutated))
        {
            self.ctx.warn(format!(
                ".metadata.managedFields was in an invalid state after admission; this could be caused by an \
                 outdated mutating admission controller; please fix your requests: {why}"
            ));
            object::set(object, "managedFields", managers);
        }
        Ok(())
    }

    /// Runs the policies and webhooks of the validating phase.
    pub(super) async fn check_dynamic(
        &self,
        name: &str,
        object: &Value,
        old: Option<&Value>,
    ) -> Result<()> {
        let attributes = self.attributes(name, old, self.write_options());
        let plugins = self.ctx.shared.admission.dynamic();
        plugins.validate(&attributes, object).await
    }

    /// Runs all plugins of both phases for a deletion.
    pub(super) async fn delete_dynamic(
        &self,
        name: &str,
        old: &Value,
        options: &Options,
    ) -> Result<()> {
        let mut old = old.clone();
        convert::object(self.cache, self.ctx, &mut old).await?;
        let old = &old;
        let is_collection = self.ctx.info.verb == "deletecollection";
        let shown = if is_collection { "" } else { name };
        let attributes = self.attributes(shown, Some(old), delete_options(options));
        let plugins = self.ctx.shared.admission.dynamic();
        let mut none = Value::Null;
        self.admit_as(name, &mut none, Some(old))?;
        plugins.mutate(&attributes, &mut none, |_| Ok(())).await?;
        self.validate(None, Some(old))?;
        plugins.validate(&attributes, &none).await
    }

    fn attributes<'b>(
        &'b self,
        name: &'b str,
        old: Option<&'b Value>,
        options: Value,
    ) -> Attributes<'b> {
        let ctx = self.ctx;
        Attributes {
            operation: self.operation,
            resource: &ctx.endpoint,
            subresource: &ctx.info.subresource,
            kind: ctx.part.as_ref().map_or_else(
                || ctx.endpoint.gvk(),
                |part| Gvk::new(&part.group, &part.version, &part.kind),
            ),
            namespace: self.namespace(name),
            name,
            user: &ctx.user,
            is_dry: ctx.query.is_dry_run(),
            options,
            old: old.unwrap_or(&Value::Null),
            cache: self.cache,
            served: ctx.shared.served(),
            auth: &ctx.shared.gate,
            webhooks: &ctx.shared.webhooks,
            warnings: &ctx.warnings,
            decoder: decode_mutated,
        }
    }

    /// Returns the options of a create or an update, also where the request is a patch.
    fn write_options(&self) -> Value {
        let kind = match self.operation {
            Operation::Create => "CreateOptions",
            Operation::Update => "UpdateOptions",
            Operation::Delete | Operation::Connect => return Value::Null,
        };
        let query = &self.ctx.query;
        let text = |name: &str| query.get(name).filter(|value| !value.is_empty());
        options(
            kind,
            json!({
                "dryRun": text("dryRun").map(|value| [value]),
                "fieldManager": text("fieldManager"),
                "fieldValidation": text("fieldValidation"),
            }),
        )
    }
}

fn delete_options(requested: &Options) -> Value {
    let has_preconditions = requested.uid.is_some() || requested.revision.is_some();
    let preconditions = json!({"uid": requested.uid, "resourceVersion": requested.revision});
    let propagation = requested.propagation.map(|policy| match policy {
        Propagation::Orphan => "Orphan",
        Propagation::Background => "Background",
        Propagation::Foreground => "Foreground",
    });
    options(
        "DeleteOptions",
        json!({
            "gracePeriodSeconds": requested.grace,
            "preconditions": has_preconditions.then(|| without_nulls(preconditions)),
            "orphanDependents": requested.orphans,
            "propagationPolicy": propagation,
            "dryRun": requested.is_dry.then_some(["All"]),
        }),
    )
}

fn options(kind: &str, fields: Value) -> Value {
    let mut options = without_nulls(fields);
    decode::name(&mut options, &Gvk::new("meta.k8s.io", "v1", kind));
    options
}

fn without_nulls(mut object: Value) -> Value {
    if let Some(fields) = object.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
    }
    object
}

/// Reads a mutated object as a request's body is read. Unknown fields are dropped silently.
fn decode_mutated(target: &Target, mut object: Value) -> Result<Value> {
    let schema = match target.kind == target.resource.gvk() {
        true => target.resource.schema(),
        false => builtin().kind(&target.kind).map(|id| (builtin(), id)),
    };
    let expected = Expected {
        kind: target.kind.clone(),
        schema: schema.ok_or_else(|| Status::internal("the mutated kind has no schema"))?,
    };
    if !object.is_object() {
        return Err(Status::internal("the mutated object is not a JSON object"));
    }
    if is_too_deep(&object) {
        return Err(Status::internal(format!(
            "the mutated object is nested deeper than {MAX_NESTING} levels"
        )));
    }
    let (schema, id) = expected.schema;
    api::wire::normalize(schema, id, &mut object).map_err(Status::internal)?;
    decode::default_for(&target.resource, &expected, &mut object)?;
    decode::name(&mut object, &expected.kind);
    Ok(object)
}
