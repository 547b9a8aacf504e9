//! The authorizer chain of a server with webhooks or `--authorization-config`: asynchronous, and replaceable.
//!
//! The request filter and the access reviews await [`Chain::decide`]. The checks made in the middle of a write (RBAC
//! escalation, create on update, admission plugins, CEL's `authorizer`) are synchronous. They use the [`Authorizer`]
//! implementation, which hands its worker thread's other tasks to the runtime and blocks, if a webhook must be called.

use std::pin::pin;
use std::sync::Arc;

use api::selector::Requirement;
use futures::FutureExt as _;
use parking_lot::RwLock;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::Semaphore;

use super::webhook::Webhook;
use super::{Attributes, Authorizer, Decision, UserRules, Verdict, joined};
use crate::authn::User;

/// How many threads may wait for webhooks at once; a check beyond that fails. It is well below the size of tokio's
/// blocking pool, from which the workers are replaced.
static BLOCKED_THREADS: Semaphore = Semaphore::const_new(256);

/// One authorizer of the chain.
pub(crate) enum Link {
    Local(Arc<dyn Authorizer>),
    Webhook(Box<Webhook>),
}

/// Authorizers by name, consulted in order until one allows or denies.
pub(crate) struct Chain(RwLock<Arc<[(String, Link)]>>);

impl Chain {
    pub(crate) fn new(links: Vec<(String, Link)>) -> Self {
        Self(RwLock::new(links.into()))
    }

    pub(crate) fn replace(&self, links: Vec<(String, Link)>) {
        *self.0.write() = links.into();
    }

    /// Authorizes a request that has these label selector requirements.
    pub(crate) async fn decide(
        &self,
        attributes: &Attributes<'_>,
        labels: &[Requirement],
    ) -> Verdict {
        let links = self.0.read().clone();
        let (mut reasons, mut errors) = (Vec::new(), Vec::new());
        for (name, link) in links.iter() {
            let verdict = match link {
                Link::Local(authorizer) => authorizer.authorize(attributes).into(),
                Link::Webhook(webhook) => webhook.authorize(attributes, labels).await,
            };
            let Decision::NoOpinion(reason) = &verdict.decision else {
                return verdict;
            };
            if !reason.is_empty() {
                reasons.push(format!("{name}: {reason}"));
            }
            errors.extend(verdict.error);
        }
        Verdict {
            decision: Decision::NoOpinion(reasons.join("\n")),
            error: api::status::aggregate(errors),
        }
    }

    /// As [`Chain::decide`], for synchronous callers.
    pub(crate) fn decide_blocking(
        &self,
        attributes: &Attributes<'_>,
        labels: &[Requirement],
    ) -> Verdict {
        wait(self.decide(attributes, labels)).unwrap_or_else(|error| Verdict {
            decision: Decision::Deny(String::new()),
            error: Some(error.to_owned()),
        })
    }
}

impl Authorizer for Chain {
    fn authorize(&self, attributes: &Attributes<'_>) -> Decision {
        self.decide_blocking(attributes, &[]).merged()
    }

    fn rules(&self, user: &User, namespace: &str) -> UserRules {
        let links = self.0.read().clone();
        let (mut all, mut errors) = (UserRules::default(), Vec::new());
        for (_, link) in links.iter() {
            let found = match link {
                Link::Local(authorizer) => authorizer.rules(user, namespace),
                Link::Webhook(_) => UserRules {
                    rules: Vec::new(),
                    is_incomplete: true,
                    error: "webhook authorizer does not support user rule resolution".to_owned(),
                },
            };
            all.rules.extend(found.rules);
            all.is_incomplete |= found.is_incomplete;
            errors.extend((!found.error.is_empty()).then_some(found.error));
        }
        all.error = joined(errors);
        all
    }
}

/// Completes a future from synchronous code. The thread blocks only if the future is not ready at once.
fn wait<T>(future: impl Future<Output = T>) -> Result<T, &'static str> {
    const NO_RUNTIME: &str = "authorization webhooks need a multi-threaded runtime";
    let runtime = Handle::try_current().map_err(|_| NO_RUNTIME)?;
    let mut future = pin!(future);
    if let Some(output) = future.as_mut().now_or_never() {
        return Ok(output);
    }
    if runtime.runtime_flavor() != RuntimeFlavor::MultiThread {
        return Err(NO_RUNTIME);
    }
    let _permit = BLOCKED_THREADS
        .try_acquire()
        .map_err(|_| "too many requests are waiting for authorization webhooks")?;
    Ok(tokio::task::block_in_place(|| runtime.block_on(future)))
}
