//! The MutatingAdmissionPolicy admission plugin.

use std::borrow::Cow;

use api::status::text::quote;
use api::status::{Cause, Reason};
use api::unstructured::items;
use futures::future::BoxFuture;
use serde_json::Value;

use super::patch::{Mutation, MutationError};
use super::{Binding, Denial, Invocation, Policies, Policy};
use crate::admission::dynamic::{self, Attributes, DynamicPlugin, Reinvocation, Versioned, View};
use crate::admission::expression::{Authorizer, Inputs, Scope};
use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::object;

/// Applies the bound MutatingAdmissionPolicies.
#[derive(Debug)]
pub(crate) struct MutatingPolicies(Policies<Mutations>);

#[derive(Debug)]
struct Mutations {
    list: Vec<Mutation>,
    /// Whether `reinvocationPolicy` is `IfNeeded`.
    is_reinvoked: bool,
}

/// The state of one pass over the policies.
struct Pass<'a> {
    request: &'a Attributes<'a>,
    reinvocation: &'a mut Reinvocation,
    denials: Vec<Denial>,
    has_mutated: bool,
}

impl Default for MutatingPolicies {
    fn default() -> Self {
        Self(Policies {
            policies: View::new("mutatingadmissionpolicies", |it| {
                Policy::compile(it, Mutations::compile)
            }),
            bindings: View::new("mutatingadmissionpolicybindings", Binding::compile),
        })
    }
}

impl DynamicPlugin for MutatingPolicies {
    fn is_configured(&self, cache: &Cache) -> bool {
        self.0.is_configured(cache)
    }

    fn applies(&self, cache: &Cache, scope: dynamic::Scope<'_>) -> bool {
        self.0.apply(cache, scope)
    }

    fn mutate<'a>(
        &'a self,
        request: &'a Attributes<'a>,
        object: &'a mut Value,
        reinvocation: &'a mut Reinvocation,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let (mut invocations, mut denials) = (Vec::new(), Vec::new());
            for invocation in self.0.invocations(request, object).await {
                match invocation {
                    Ok(invocation) => invocations.push(invocation),
                    Err(denial) => denials.push(denial),
                }
            }
            let reason = if denials.is_empty() {
                Reason::Invalid
            } else {
                Reason::Forbidden
            };
            let mut pass = Pass {
                request,
                reinvocation,
                denials,
                has_mutated: false,
            };
            for invocation in &invocations {
                pass.invoke(invocation, object).await?;
            }
            if pass.has_mutated {
                // As in Kubernetes, any mutation has all `IfNeeded` policies run again, even the last one.
                pass.reinvocation.record("", true, false);
            }
            pass.finish(object, reason)
        })
    }
}

impl Mutations {
    fn compile(spec: &Value, scope: &mut Scope) -> Self {
        Self {
            list: items(&spec["mutations"])
                .iter()
                .map(|it| Mutation::compile(it, scope))
                .collect(),
            is_reinvoked: spec["reinvocationPolicy"] == "IfNeeded",
        }
    }
}

impl Pass<'_> {
    async fn invoke(
        &mut self,
        invocation: &Invocation<Mutations>,
        object: &mut Value,
    ) -> Result<()> {
        let (
            request,
            Invocation {
                policy,
                binding,
                target,
                params,
            },
        ) = (self.request, invocation);
        let id = [
            &*policy.name,
            &*binding.name,
            object::namespace(params),
            object::name(params),
        ]
        .join("/");
        let objects = match request.versioned(target, object).await {
            Ok(objects) => objects,
            Err(error) => {
                self.fail(
                    policy,
                    None,
                    format!("failed to configure policy: {}", error.message),
                );
                return Ok(());
            }
        };
        match policy
            .conditions
            .matches_with(request, target, &objects, params)
        {
            Ok(true) if !self.reinvocation.skips(&id) => {}
            Ok(_) => return Ok(()),
            Err(error) => {
                self.fail(policy, Some(binding), error.to_string());
                return Ok(());
            }
        }
        let namespace = policy.namespace(request).await?;
        let mutated = self.mutations(invocation, &objects, &namespace)?;
        self.reinvocation
            .record(&id, mutated.is_some(), policy.effect.is_reinvoked);
        if let Some(mutated) = mutated {
            *object = request.unversioned(target, mutated).await?;
        }
        Ok(())
    }

    /// Applies the mutations of a policy, each to the result of the one before. Returns the object if it has changed.
    fn mutations(
        &mut self,
        invocation: &Invocation<Mutations>,
        objects: &Versioned<'_>,
        namespace: &Value,
    ) -> Result<Option<Value>> {
        let (
            request,
            Invocation {
                policy,
                binding,
                target,
                params,
            },
        ) = (self.request, invocation);
        // A DELETE, which the operation `*` matches, has no object.
        if objects.object.is_null() {
            return Ok(None);
        }
        let (attributes, authorizer) = (request.request(target), Authorizer(request));
        let mut object = Cow::Borrowed(&*objects.object);
        for mutation in &policy.effect.list {
            let inputs = Inputs {
                object: &object,
                old: &objects.old,
                request: &attributes,
                params,
                namespace,
                variables: &policy.variables,
                authorizer: Some(&authorizer),
            };
            match mutation.apply(inputs, target) {
                Ok(patched) => {
                    object = Cow::Owned(request.decode(target, patched)?);
                    self.has_mutated = true;
                }
                Err(MutationError::Failed(error)) => self.fail(policy, Some(binding), error),
                Err(MutationError::Undecodable(error)) => return Err(Status::internal(error)),
            }
        }
        Ok((*object != *objects.object).then(|| object.into_owned()))
    }

    fn fail(&mut self, policy: &Policy<Mutations>, binding: Option<&Binding>, message: String) {
        if policy.fails_closed {
            self.denials.push(policy.denial(binding, message));
        }
    }

    /// Denies the request with the first failure as its message, and all as causes. The code is always 403.
    fn finish(self, object: &Value, reason: Reason) -> Result<()> {
        let cause = |Denial {
                         policy,
                         binding,
                         message,
                     }| Cause {
            message: match binding {
                Some(binding) => {
                    format!("policy '{policy}' with binding '{binding}' denied request: {message}")
                }
                None => format!("policy {} denied request: {message}", quote(&policy)),
            },
            ..Cause::default()
        };
        let causes: Vec<Cause> = self.denials.into_iter().map(cause).collect();
        let Some(first) = causes.first() else {
            return Ok(());
        };
        let mut status = self.request.forbidden(object, "");
        status.reason = reason;
        status.message.clone_from(&first.message);
        status.details.get_or_insert_default().causes = causes;
        Err(status)
    }
}
