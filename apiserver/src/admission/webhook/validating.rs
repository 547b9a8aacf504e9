//! ValidatingAdmissionWebhook: calls all matching webhooks in parallel. The first to reject the request decides.

use std::time::Instant;

use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use serde_json::Value;

use super::{Configurations, Invocation};
use crate::admission::dynamic::{Attributes, DynamicPlugin, Scope};
use crate::cache::Cache;
use crate::fault::Result;

#[derive(Debug)]
pub(in crate::admission) struct ValidatingWebhooks(Configurations);

impl ValidatingWebhooks {
    pub(in crate::admission) fn new() -> Self {
        let plural = "validatingwebhookconfigurations";
        Self(Configurations::new(plural, false))
    }

    async fn run(&self, attributes: &Attributes<'_>, object: &Value) -> Result<()> {
        let configurations = self.0.view.get(attributes.cache);
        let mut calls = FuturesUnordered::new();
        for hooks in configurations.iter() {
            for hook in hooks.iter() {
                if let Some(invocation) = hook.invocation(attributes, object).await? {
                    calls.push(self.call(invocation, attributes, calls.len()));
                }
            }
        }
        // All are awaited, for their warnings and audit annotations.
        let mut first = Ok(());
        while let Some(outcome) = calls.next().await {
            first = first.and(outcome);
        }
        first
    }

    async fn call(
        &self,
        invocation: Invocation<'_>,
        attributes: &Attributes<'_>,
        index: usize,
    ) -> Result<()> {
        let started = Instant::now();
        let outcome = self.0.call(&invocation, attributes).await;
        self.0
            .conclude(invocation.hook, attributes, (0, index), started, outcome)
            .map(drop)
    }
}

impl DynamicPlugin for ValidatingWebhooks {
    fn is_configured(&self, cache: &Cache) -> bool {
        !self.0.view.is_empty(cache)
    }

    fn applies(&self, cache: &Cache, scope: Scope<'_>) -> bool {
        self.0.apply(cache, scope)
    }

    fn validate<'a>(
        &'a self,
        attributes: &'a Attributes<'a>,
        object: &'a Value,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.run(attributes, object))
    }
}
