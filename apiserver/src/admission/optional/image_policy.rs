//! `ImagePolicyWebhook` admission plugin: has a webhook review the images of each pod.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use api::unstructured::items;
use api::unstructured::map;
use futures::future::BoxFuture;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::admission::config::Config;
use crate::admission::dynamic::{Attributes, DynamicPlugin, Scope};
use crate::admission::request::Operation;
use crate::annotations;
use crate::cache::Cache;
use crate::config_file::ConfigError;
use crate::fault::Result;
use crate::review_client::{MAX_TIMEOUT, ReviewClient};
use crate::webhook::Client;

pub(in crate::admission) const NAME: &str = "ImagePolicyWebhook";
const AUDIT_PREFIX: &str = "imagepolicywebhook.image-policy.k8s.io/";

/// It has a backend once it is configured.
#[derive(Default)]
pub(in crate::admission) struct ImagePolicyWebhook(Option<Backend>);

struct Backend {
    client: ReviewClient<ReviewStatus>,
    allow_ttl: Duration,
    deny_ttl: Duration,
    default_allow: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Document {
    image_policy: Settings,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Settings {
    kube_config_file: PathBuf,
    /// In seconds.
    #[serde(rename = "allowTTL")]
    allow_ttl: i64,
    #[serde(rename = "denyTTL")]
    deny_ttl: i64,
    /// In milliseconds.
    retry_backoff: i64,
    default_allow: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ReviewStatus {
    allowed: bool,
    reason: String,
    audit_annotations: BTreeMap<String, String>,
}

impl fmt::Debug for ImagePolicyWebhook {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct(NAME).finish_non_exhaustive()
    }
}

impl DynamicPlugin for ImagePolicyWebhook {
    fn configure(&mut self, config: &mut Config) -> std::result::Result<(), ConfigError> {
        self.0 = Some(config.take(NAME, Backend::new)?);
        Ok(())
    }

    fn is_configured(&self, _: &Cache) -> bool {
        true
    }

    fn applies(&self, _: &Cache, scope: Scope<'_>) -> bool {
        (&*scope.resource.group, &*scope.resource.plural) == ("", "pods")
            && matches!(scope.subresource, "" | "ephemeralcontainers")
            && matches!(scope.operation, Operation::Create | Operation::Update)
    }

    fn validate<'a>(
        &'a self,
        attributes: &'a Attributes<'a>,
        pod: &'a Value,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let reviewed = match &self.0 {
                Some(backend) => backend.review(attributes, pod).await,
                None => Err(format!("{NAME} has no configuration")),
            };
            reviewed.map_err(|reason| attributes.forbidden(pod, reason))
        })
    }
}

impl Backend {
    fn new(config: Option<Value>) -> std::result::Result<Self, ConfigError> {
        let document = serde_path_to_error::deserialize(config.ok_or("no config specified")?);
        let Document {
            image_policy: settings,
        } = document?;
        // 0 stands for the default, and -1 for none.
        let amount = |name: &str, value: i64, default: u64, max: i64| match value {
            0 => Ok(default),
            -1 => Ok(0),
            _ if (1..=max).contains(&value) => Ok(value.unsigned_abs()),
            _ => Err(format!("{name} must be between 1 and {max}, or -1")),
        };
        let backoff = Duration::from_millis(amount(
            "retryBackoff",
            settings.retry_backoff,
            500,
            300_000,
        )?);
        let client = ReviewClient::new(
            Client::from_kubeconfig(&settings.kube_config_file)?,
            MAX_TIMEOUT,
        );
        Ok(Self {
            client: client.with_first_delay(backoff),
            allow_ttl: Duration::from_secs(amount("allowTTL", settings.allow_ttl, 300, 1800)?),
            deny_ttl: Duration::from_secs(amount("denyTTL", settings.deny_ttl, 30, 1800)?),
            default_allow: settings.default_allow,
        })
    }

    async fn review(
        &self,
        request: &Attributes<'_>,
        pod: &Value,
    ) -> std::result::Result<(), String> {
        let ttl = |status: &ReviewStatus| {
            if status.allowed {
                self.allow_ttl
            } else {
                self.deny_ttl
            }
        };
        let status = match self.client.review(&image_review(request, pod), ttl).await {
            Ok(status) => status,
            Err(_) if self.default_allow => {
                annotations::add(&format!("{AUDIT_PREFIX}failed-open"), || "true".to_owned());
                return Ok(());
            }
            Err(error) => return Err(error.to_string()),
        };
        for (key, value) in &status.audit_annotations {
            annotations::add(&format!("{AUDIT_PREFIX}{key}"), || value.clone());
        }
        match (status.allowed, status.reason.as_str()) {
            (true, _) => Ok(()),
            (false, "") => Err("one or more images rejected by webhook backend".to_owned()),
            (false, reason) => Err(format!(
                "image policy webhook backend denied one or more images: {reason}"
            )),
        }
    }
}

fn image_review(request: &Attributes<'_>, pod: &Value) -> Value {
    let lists: &[&str] = match request.subresource {
        "" => &["containers", "initContainers"],
        _ => &["ephemeralContainers"],
    };
    let containers = lists.iter().flat_map(|list| items(&pod["spec"][*list]));
    let containers: Vec<Value> = containers
        .map(|container| json!({"image": container["image"]}))
        .collect();
    let mut spec = json!({"containers": containers, "namespace": request.namespace});
    let annotations = map(&pod["metadata"]["annotations"])
        .filter(|(key, _)| key.contains(".image-policy.k8s.io/"));
    let annotations: Map<String, Value> = annotations
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect();
    if !annotations.is_empty() {
        spec["annotations"] = annotations.into();
    }
    json!({
        "apiVersion": "imagepolicy.k8s.io/v1alpha1",
        "kind": "ImageReview",
        "metadata": {},
        "spec": spec,
        "status": {"allowed": false},
    })
}
