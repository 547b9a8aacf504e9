//! `PodTolerationRestriction` admission plugin: adds default tolerations to pods, and rejects those that are not allowed.

use api::status::Reason;
use api::unstructured::items;
use api::validate::pod::qos_class;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::admission::plugin::{Lookup, Plugin, namespace_of};
use crate::admission::request::{Operation, Request};
use crate::admission::runtime_class::{covers, merge};
use crate::admission::unstructured::{self, annotation};
use crate::config_file::{self, ConfigError};
use crate::fault::{Result, Status};

pub(in crate::admission) const NAME: &str = "PodTolerationRestriction";
const DEFAULTS: &str = "scheduler.alpha.kubernetes.io/defaultTolerations";
const ALLOWED: &str = "scheduler.alpha.kubernetes.io/tolerationsWhitelist";
const VERSIONS: [&str; 1] = ["podtolerationrestriction.admission.k8s.io/v1alpha1"];

/// The lists apply to namespaces without the annotations.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(in crate::admission) struct PodTolerationRestriction {
    default: Vec<Toleration>,
    whitelist: Vec<Toleration>,
}

/// Typed, because what an annotation holds ends up in pods.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
struct Toleration {
    #[serde(skip_serializing_if = "String::is_empty")]
    key: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    operator: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    value: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    effect: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    toleration_seconds: Option<i64>,
}

impl PodTolerationRestriction {
    pub(in crate::admission) fn new(
        config: Option<Value>,
    ) -> std::result::Result<Self, ConfigError> {
        config.map_or_else(
            || Ok(Self::default()),
            |config| config_file::decode(config, "Configuration", &VERSIONS),
        )
    }
}

impl Plugin for PodTolerationRestriction {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        matches!(operation, Operation::Create | Operation::Update)
    }

    fn admit(&self, request: &Request<'_>, pod: &mut Value, lookup: &dyn Lookup) -> Result<()> {
        if !request.is_main_resource("", "pods") {
            return Ok(());
        }
        let mut added = Vec::new();
        if request.operation == Operation::Create {
            added =
                of_namespace(request, DEFAULTS, lookup)?.unwrap_or_else(|| values(&self.default));
        }
        if qos_class(&pod["spec"]) != "BestEffort" {
            added.push(json!({"key": "node.kubernetes.io/memory-pressure", "operator": "Exists", "effect": "NoSchedule"}));
        }
        if !added.is_empty() {
            let tolerations =
                unstructured::list_mut(unstructured::field_mut(pod, "spec"), "tolerations");
            tolerations.append(&mut added);
            *tolerations = merge(tolerations);
        }
        Ok(())
    }

    fn validate(
        &self,
        request: &Request<'_>,
        pod: Option<&Value>,
        lookup: &dyn Lookup,
    ) -> Result<()> {
        let Some(pod) = pod.filter(|_| request.is_main_resource("", "pods")) else {
            return Ok(());
        };
        let (scope, allowed) = match of_namespace(request, ALLOWED, lookup)? {
            Some(allowed) => ("namespace", allowed),
            None => ("cluster", values(&self.whitelist)),
        };
        let is_allowed =
            |toleration: &Value| allowed.iter().any(|allowed| covers(allowed, toleration));
        if allowed.is_empty() || items(&pod["spec"]["tolerations"]).iter().all(is_allowed) {
            return Ok(());
        }
        Err(Status::failure(
            Reason::Unknown,
            format!(
                "pod tolerations (possibly merged with namespace default tolerations) conflict with its {scope} whitelist"
            ),
        ))
    }
}

/// Returns the tolerations in an annotation of the request's namespace; `None` if it has no such annotation.
fn of_namespace(
    request: &Request<'_>,
    key: &str,
    lookup: &dyn Lookup,
) -> Result<Option<Vec<Value>>> {
    let namespace = namespace_of(request, lookup)?;
    let parse = |text: &str| match text {
        "" => Ok(Vec::new()),
        _ => serde_json::from_str::<Vec<Toleration>>(text).map(|tolerations| values(&tolerations)),
    };
    let parsed = annotation(&namespace, key).map(parse).transpose();
    parsed.map_err(|error| {
        Status::failure(
            Reason::Unknown,
            format!("invalid annotation {key}: {error}"),
        )
    })
}

fn values(tolerations: &[Toleration]) -> Vec<Value> {
    tolerations
        .iter()
        .map(|toleration| json!(toleration))
        .collect()
}
