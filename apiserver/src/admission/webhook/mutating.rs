//! MutatingAdmissionWebhook: calls the matching webhooks one after another, in the order of their configurations'
//! names, and applies their JSON patches.

use std::time::Instant;

use api::patch::PatchError;
use api::status::text::quote;
use futures::future::BoxFuture;
use serde_json::Value;

use super::{Configurations, Failure, Hook, Invocation};
use crate::admission::dynamic::{Attributes, DynamicPlugin, Reinvocation, Scope};
use crate::annotations;
use crate::cache::Cache;
use crate::fault::{Result, Status};

#[derive(Debug)]
pub(in crate::admission) struct MutatingWebhooks(Configurations);

impl MutatingWebhooks {
    pub(in crate::admission) fn new() -> Self {
        let plural = "mutatingwebhookconfigurations";
        Self(Configurations::new(plural, true))
    }

    async fn run(
        &self,
        attributes: &Attributes<'_>,
        object: &mut Value,
        reinvocation: &mut Reinvocation,
    ) -> Result<()> {
        let configurations = self.0.view.get(attributes.cache);
        let hooks = configurations.iter().flat_map(|hooks| hooks.iter());
        let hooks: Vec<&Hook> = hooks.collect();
        let mut is_patched = false;
        for (index, hook) in hooks.into_iter().enumerate() {
            if !hook.matcher.may_match(attributes.scope()) {
                continue;
            }
            let id = format!("{}/{}", hook.configuration, hook.name);
            if reinvocation.skips(&id) {
                continue;
            }
            let Some(invocation) = hook.invocation(attributes, object).await? else {
                continue;
            };
            let position = (reinvocation.round(), index);
            let patched = self.call(&invocation, attributes, position).await?;
            let Invocation { target, .. } = invocation;
            reinvocation.record(&id, patched.is_some(), hook.is_reinvocable);
            if let Some(patched) = patched {
                *object = attributes.unversioned(&target, patched).await?;
                is_patched = true;
            }
        }
        if is_patched && attributes.resource.custom.is_some() {
            *object = attributes.decode(&attributes.own_target(), object.take())?;
        }
        Ok(())
    }

    /// Returns the object in the invocation's version, if the webhook changed it.
    async fn call(
        &self,
        invocation: &Invocation<'_>,
        attributes: &Attributes<'_>,
        position: (u8, usize),
    ) -> Result<Option<Value>> {
        let (hook, (round, index)) = (invocation.hook, position);
        let key = |kind| format!("{kind}.webhook.admission.k8s.io/round_{round}_index_{index}");
        let describe = |fields: String| {
            let configuration = Value::from(&*hook.configuration);
            let name = Value::from(&*hook.name);
            format!(r#"{{"configuration":{configuration},"webhook":{name},{fields}}}"#)
        };
        let started = Instant::now();
        let outcome = self.0.call(invocation, attributes).await.and_then(|patch| {
            let patched = apply(invocation, attributes, &patch)?;
            if patched.is_some() {
                annotations::add_at_request_level(&key("patch"), || {
                    let patch = api::wire::json::parse(&patch).unwrap_or_default();
                    describe(format!(r#""patch":{patch},"patchType":"JSONPatch""#))
                });
            }
            Ok(patched.filter(|patched| *patched != *invocation.objects.object))
        });
        let is_changed = matches!(outcome, Ok(Some(_)));
        annotations::add(&key("mutation"), || {
            describe(format!(r#""mutated":{is_changed}"#))
        });
        let concluded = self
            .0
            .conclude(hook, attributes, position, started, outcome);
        concluded.map(Option::flatten)
    }
}

/// Applies a webhook's patch; `None` if it has no operations.
fn apply(
    invocation: &Invocation<'_>,
    attributes: &Attributes<'_>,
    patch: &[u8],
) -> std::result::Result<Option<Value>, Failure> {
    let significant = || patch.iter().filter(|byte| !byte.is_ascii_whitespace());
    if patch.is_empty() || significant().eq(b"[]") || significant().eq(b"null") {
        return Ok(None);
    }
    let internal = |why: String| Failure::Internal(Status::internal(why));
    let object = &*invocation.objects.object;
    let mut patched = match api::patch::json::apply(object, patch) {
        Err(PatchError::Malformed(why)) => {
            let why = format!("received undecodable patch in webhook response: {why}");
            return Err(Failure::call(why));
        }
        _ if object.is_null() => {
            return Err(internal(format!(
                "admission webhook {} attempted to modify the object, which is not supported for this operation",
                quote(&invocation.hook.name)
            )));
        }
        patched => patched.map_err(|error| internal(error.to_string()))?,
    };
    let target = &invocation.target;
    match &target.resource.custom {
        // A custom resource is pruned after the last webhook, so that each sees what the others added.
        Some(custom) if target.kind == target.resource.gvk() && patched["metadata"].is_object() => {
            patched["apiVersion"] = object["apiVersion"].clone();
            let defaulted = api::crd::defaults(&custom.schema, custom.id, &mut patched);
            defaulted.map_err(|error| Failure::Internal(error.into()))?;
        }
        _ => {
            patched = attributes
                .decode(target, patched)
                .map_err(Failure::Internal)?
        }
    }
    Ok(Some(patched))
}

impl DynamicPlugin for MutatingWebhooks {
    fn is_configured(&self, cache: &Cache) -> bool {
        !self.0.view.is_empty(cache)
    }

    fn applies(&self, cache: &Cache, scope: Scope<'_>) -> bool {
        self.0.apply(cache, scope)
    }

    fn mutate<'a>(
        &'a self,
        attributes: &'a Attributes<'a>,
        object: &'a mut Value,
        reinvocation: &'a mut Reinvocation,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.run(attributes, object, reinvocation))
    }
}
