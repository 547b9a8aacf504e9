//! Admission webhooks: the plugins MutatingAdmissionWebhook and ValidatingAdmissionWebhook, and what they share.

mod mutating;
mod review;
mod validating;

use std::time::{Duration, Instant};

use api::status::text::quote;
use api::unstructured::{items, text};
use faults::FailureLog;
use serde_json::Value;

pub(super) use self::mutating::MutatingWebhooks;
pub(super) use self::validating::ValidatingWebhooks;
use super::dynamic::{Attributes, Matcher, Scope, Target, Versioned, View};
use super::match_conditions::MatchConditions;
use crate::annotations;
use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::object;
use crate::webhook::CallError;
use crate::webhook_endpoint::{AdmissionOutcome, Endpoint, review_version};

const DEFAULT_TIMEOUT: u64 = 10;

/// The webhook configurations of one plugin.
#[derive(Debug)]
struct Configurations {
    view: View<Vec<Hook>>,
    is_mutating: bool,
}

/// One webhook of a configuration.
#[derive(Debug)]
struct Hook {
    name: String,
    configuration: String,
    matcher: Matcher,
    conditions: MatchConditions,
    endpoint: Endpoint,
    /// The version of `AdmissionReview` that it gets.
    review_version: Option<&'static str>,
    fails_open: bool,
    supports_dry_run: bool,
    is_reinvocable: bool,
    failures: FailureLog,
}

/// A webhook that matches a request, and the request in the version that it matches.
struct Invocation<'a> {
    hook: &'a Hook,
    target: Target,
    objects: Versioned<'a>,
}

/// Why an invocation did not admit the request.
enum Failure {
    /// The webhook gave no valid response, to which its failure policy applies. The code is for metrics.
    Call { why: String, code: u16 },
    /// The webhook denied the request.
    Denied(Status),
    /// The request fails whatever the failure policy.
    Internal(Status),
}

impl Failure {
    fn call(why: String) -> Self {
        Self::Call { why, code: 503 }
    }
}

impl Configurations {
    fn new(plural: &'static str, is_mutating: bool) -> Self {
        Self {
            view: View::new(plural, Hook::list),
            is_mutating,
        }
    }

    fn apply(&self, cache: &Cache, scope: Scope<'_>) -> bool {
        if self.view.is_empty(cache) || scope.is_exempt_from_webhooks() {
            return false;
        }
        let all = self.view.get(cache);
        let mut hooks = all.iter().flat_map(|hooks| hooks.iter());
        hooks.any(|hook| hook.matcher.may_match(scope))
    }

    /// Calls a webhook, and returns its patch if it allows the request. The patch is empty if there is none.
    async fn call(
        &self,
        invocation: &Invocation<'_>,
        attributes: &Attributes<'_>,
    ) -> std::result::Result<Vec<u8>, Failure> {
        let hook = invocation.hook;
        if attributes.is_dry && !hook.supports_dry_run {
            let why = format!(
                "admission webhook {} does not support dry run",
                quote(&hook.name)
            );
            return Err(Failure::Internal(Status::bad_request(why)));
        }
        let version = hook.review_version.ok_or_else(|| Failure::Call {
            why: "could not create admission objects: webhook does not accept known AdmissionReview versions (v1, v1beta1)".to_owned(),
            code: 400,
        })?;
        let credentials = match self.is_mutating {
            true => &attributes.webhooks.mutating_credentials,
            false => &attributes.webhooks.validating_credentials,
        };
        let client = hook.endpoint.client(credentials.get());
        let client = client.map_err(|why| Failure::Call {
            why: format!("could not get REST client: {why}"),
            code: 500,
        })?;
        let uid = uuid::Uuid::new_v4().to_string();
        let request = attributes.request(&invocation.target);
        let body = review::encode(version, &uid, &request, &invocation.objects);
        let body = body.map_err(|error| Failure::Internal(Status::internal(error)))?;
        let reply = hook.endpoint.review(client, attributes.caller(), body);
        let reply = reply.await.map_err(|error| Failure::Call {
            why: format!("failed to call webhook: {error}"),
            code: match error {
                CallError::Status(status) => status.code,
                CallError::Transport { .. } | CallError::Response(_) => 503,
            },
        })?;
        let response = review::verify(reply, version, &uid, self.is_mutating)
            .map_err(|why| Failure::call(format!("received invalid webhook response: {why}")))?;
        response.accept(&hook.name, attributes)
    }

    /// Records an invocation, and applies the webhook's failure policy. `None` is a failure that is ignored.
    /// `position` is its round and index, for the audit annotation.
    fn conclude<T>(
        &self,
        hook: &Hook,
        attributes: &Attributes<'_>,
        (round, index): (u8, usize),
        started: Instant,
        outcome: std::result::Result<T, Failure>,
    ) -> Result<Option<T>> {
        let (step, annotation) = match self.is_mutating {
            true => ("admit", "mutation"),
            false => ("validating", "validating"),
        };
        let (recorded, result) = match outcome {
            Ok(value) => (AdmissionOutcome::Allowed, Ok(Some(value))),
            Err(Failure::Denied(status)) => (
                AdmissionOutcome::Rejected("no_error", status.code),
                Err(status),
            ),
            Err(Failure::Internal(status)) => (
                AdmissionOutcome::Rejected("apiserver_internal_error", 0),
                Err(status),
            ),
            Err(Failure::Call { why, code }) => {
                hook.failures
                    .warn("call an admission webhook", &hook.name, &why);
                if hook.fails_open {
                    let key = format!(
                        "failed-open.{annotation}.webhook.admission.k8s.io/round_{round}_index_{index}"
                    );
                    annotations::add(&key, || hook.name.clone());
                    (AdmissionOutcome::FailedOpen(code), Ok(None))
                } else {
                    let why = format!("failed calling webhook {}: {why}", quote(&hook.name));
                    let recorded = AdmissionOutcome::Rejected("calling_webhook_error", code);
                    (recorded, Err(Status::internal(why)))
                }
            }
        };
        let labels = [&*hook.name, step, attributes.operation.as_str()];
        let metrics = &attributes.webhooks.metrics;
        crate::wait_time::add(started, Instant::now());
        metrics.admission(labels, recorded, started.elapsed());
        result
    }
}

impl Hook {
    /// Compiles the webhooks of a configuration.
    fn list(configuration: &Value) -> Vec<Self> {
        let hook = |hook: &Value| {
            let timeout = hook["timeoutSeconds"].as_u64().unwrap_or(DEFAULT_TIMEOUT);
            Self {
                name: text(&hook["name"]).to_owned(),
                configuration: object::name(configuration).to_owned(),
                matcher: Matcher::of_webhook(hook),
                conditions: MatchConditions::compile(&hook["matchConditions"]),
                endpoint: Endpoint::new(&hook["clientConfig"], Duration::from_secs(timeout)),
                review_version: review_version(&hook["admissionReviewVersions"]),
                fails_open: hook["failurePolicy"] == "Ignore",
                supports_dry_run: matches!(text(&hook["sideEffects"]), "None" | "NoneOnDryRun"),
                is_reinvocable: hook["reinvocationPolicy"] == "IfNeeded",
                failures: FailureLog::default(),
            }
        };
        items(&configuration["webhooks"]).iter().map(hook).collect()
    }

    /// Returns the invocation for a request, if the webhook matches it.
    async fn invocation<'a>(
        &'a self,
        attributes: &'a Attributes<'_>,
        object: &'a Value,
    ) -> Result<Option<Invocation<'a>>> {
        let Some(target) = self.matcher.matches(attributes, object).await? else {
            return Ok(None);
        };
        let objects = attributes.versioned(&target, object).await?;
        match self.conditions.matches(attributes, &target, &objects) {
            Ok(true) => {}
            Err(error) if !self.fails_open => {
                let (group, plural) = (&attributes.resource.group, &attributes.resource.plural);
                return Err(Status::forbidden(group, plural, attributes.name, error));
            }
            Ok(false) => return Ok(None),
            Err(error) => {
                self.failures.warn(
                    "evaluate the match conditions of a webhook",
                    &self.name,
                    error,
                );
                return Ok(None);
            }
        }
        Ok(Some(Invocation {
            hook: self,
            target,
            objects,
        }))
    }
}
