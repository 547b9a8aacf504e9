//! The steps that write to the API. Each returns once the cache has its effect.

use anyhow::{Context, ensure};
use reqwest::Method;
use serde_json::{Value, json};

use super::Run;
use crate::client::{JSON, text};
use crate::defaults;
use crate::kinds::{self, Kind};
use crate::pattern::{glob, holds};
use crate::scenario::{Request, Verb};

impl Run<'_> {
    pub(super) async fn write(
        &mut self,
        verb: Verb,
        target: &str,
        request: &Request,
    ) -> anyhow::Result<()> {
        let (kind, name) = kinds::parse(target)?;
        let mut body = Value::from(request.body.clone());
        if verb == Verb::Create {
            defaults::complete(kind, name, &mut body, self.scenario.nodes.is_some());
        }
        let body: Value =
            serde_json::from_str(&self.resolve_uids(self.expand(&body.to_string()))?)?;
        let names = match name.contains('*')
            || name.contains("-rev")
            || name.ends_with("xxxxx")
            || request.condition.is_some()
        {
            true => self.select(kind, name, request),
            false => vec![self.expand(name)],
        };
        ensure!(
            request.optional || !names.is_empty(),
            "no object matches {target}"
        );
        for name in &names {
            let (code, response) = self.send(verb, kind, name, request, &body).await?;
            let is_expected = request.code.map_or(code < 300, |it| it == code);
            ensure!(
                is_expected || request.optional,
                "{target}: unexpected status {code}: {response}"
            );
            if verb == Verb::Create && code < 300 {
                self.normalizer
                    .set_created(serde_json::from_str(&response)?);
                self.observed = Default::default();
            }
        }
        for name in &names {
            self.until(async || self.is_cached(kind, name).await)
                .await
                .with_context(|| format!("failed to watch {target}"))?;
        }
        Ok(())
    }

    async fn send(
        &self,
        verb: Verb,
        kind: &Kind,
        name: &str,
        request: &Request,
        body: &Value,
    ) -> anyhow::Result<(u16, String)> {
        const STRICT: &str = "?fieldValidation=Strict";
        let (client, collection) = (self.client, kind.collection(&self.namespace));
        let path = match &request.subresource {
            Some(subresource) => format!("{collection}/{name}/{subresource}"),
            None => format!("{collection}/{name}"),
        };
        match verb {
            Verb::Create => {
                client
                    .send(Method::POST, &(collection + STRICT), JSON, body)
                    .await
            }
            Verb::Patch => {
                let patch_type = request.patch_type.as_deref().unwrap_or("strategic-merge");
                client
                    .send(
                        Method::PATCH,
                        &(path + STRICT),
                        &format!("application/{patch_type}-patch+json"),
                        body,
                    )
                    .await
            }
            Verb::Delete => client.send(Method::DELETE, &path, JSON, body).await,
            Verb::Evict => {
                let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}, "deleteOptions": body});
                client
                    .send(Method::POST, &(path + "/eviction"), JSON, &eviction)
                    .await
            }
        }
    }

    /// The objects whose masked names match, in an order that is the same on both clusters.
    fn select(&mut self, kind: &Kind, pattern: &str, request: &Request) -> Vec<String> {
        let objects = self.cache.objects(&self.namespace);
        self.normalizer.mask.learn(&objects);
        let mut selected = Vec::new();
        for ((_, name), object) in objects.iter().filter(|(key, _)| key.0 == kind.name) {
            let (masked, facts) = (
                self.normalizer.mask.apply(name),
                self.normalizer.object(object),
            );
            if glob(pattern, &masked) && request.condition.iter().all(|it| holds(it, &facts)) {
                selected.push((masked, facts, name.clone()));
            }
        }
        selected.sort();
        selected
            .into_iter()
            .take(request.limit.unwrap_or(usize::MAX))
            .map(|it| it.2)
            .collect()
    }

    fn resolve_uids(&self, mut body: String) -> anyhow::Result<String> {
        while let Some((before, rest)) = body.split_once("$UID(") {
            let (target, after) = rest.split_once(')').context("$UID( is not closed")?;
            let (kind, name) = kinds::parse(target)?;
            let object = self
                .cache
                .get(&self.namespace, kind.name, name)
                .with_context(|| format!("{target} does not exist"))?;
            body = format!("{before}{}{after}", text(&object["metadata"]["uid"]));
        }
        Ok(body)
    }

    async fn is_cached(&self, kind: &Kind, name: &str) -> anyhow::Result<bool> {
        let (_, current) = self
            .client
            .get(&format!("{}/{name}", kind.collection(&self.namespace)))
            .await?;
        let version = |it: &Value| text(&it["metadata"]["resourceVersion"]).parse::<u64>().ok();
        let namespace = if kind.namespaced {
            self.namespace.as_str()
        } else {
            ""
        };
        let cached = self
            .cache
            .get(namespace, kind.name, name)
            .and_then(|it| version(&it));
        Ok(match version(&serde_json::from_str(&current)?) {
            None => cached.is_none(),
            current => cached >= current,
        })
    }
}
