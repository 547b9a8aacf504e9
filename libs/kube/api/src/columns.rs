//! Server-side printing: objects as rows of a `meta.k8s.io` `Table`, which `kubectl get` displays.
//!
//! The columns of each kind and their cells match Kubernetes' `pkg/printers/internalversion`. The wide form is always
//! generated, so columns of priority 1 are always present. The column descriptions are our own.

mod admission;
mod age;
mod apps;
mod autoscaling;
mod certificates;
mod column;
mod config;
mod custom;
mod events;
mod get;
mod jobs;
mod jsonpath;
mod labels;
mod metrics;
mod network;
mod nodes;
mod pods;
mod resource;
mod services;
mod storage;

use jiff::Timestamp;
use serde_json::{Map, Value, json};

pub use age::human_duration;
pub(crate) use column::Column;
pub(crate) use custom::ColumnError;

use column::{AGE, CREATED, NAME, Spec};

/// How much of the object each row includes (`includeObject`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Include {
    /// Rows carry no object.
    None,
    /// Rows carry the object's metadata.
    #[default]
    Metadata,
    /// Rows carry the whole object.
    Object,
}

impl Include {
    /// Parses `includeObject`; empty means the metadata. Returns `None` for an unknown value, which is a 400.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "" | "Metadata" => Some(Self::Metadata),
            "None" => Some(Self::None),
            "Object" => Some(Self::Object),
            _ => None,
        }
    }
}

/// The options of a Table response.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// How much of the object each row includes.
    pub include: Include,
    /// Whether the columns are described; in a watch only the first table does.
    pub headers: bool,
    /// `meta.k8s.io/v1beta1` instead of `v1`.
    pub beta: bool,
    /// The request is a list, not a get.
    pub list: bool,
    /// The reference time for ages.
    pub now: Timestamp,
}

/// The columns of a kind and how its objects fill them.
#[derive(Clone, Debug)]
pub struct Printer(Kind);

#[derive(Clone, Debug)]
enum Kind {
    /// Has no columns of its own.
    Default,
    /// Its rows have conditions (`Completed`) beside their cells.
    Pod,
    /// Its rows depend on the other items of the list.
    StorageClass,
    Other(&'static [Spec]),
    Custom(Vec<custom::CustomColumn>),
}

/// The inputs of a row besides its object.
struct RowContext<'a> {
    now: Timestamp,
    /// The name of the storage class that counts as the default among those of the list.
    default_class: Option<&'a str>,
}

impl Printer {
    /// The printer of a built-in kind. Kinds without their own columns show name and creation time.
    #[must_use]
    pub fn builtin(group: &str, kind: &str) -> Self {
        Self(match (group, kind) {
            ("", "Pod") => Kind::Pod,
            ("storage.k8s.io", "StorageClass") => Kind::StorageClass,
            _ => specs_of(group, kind).map_or(Kind::Default, Kind::Other),
        })
    }

    /// The printer for a CRD version's `additionalPrinterColumns`; without any it shows the age. A malformed JSONPath
    /// is returned as an error, and only the columns before it are kept.
    #[must_use]
    pub fn custom(columns: &Value) -> (Self, Option<ColumnError>) {
        let (columns, problems) = custom::read(columns);
        (Self(Kind::Custom(columns)), problems)
    }

    /// Whether the kind has no columns of its own.
    #[must_use]
    pub fn is_default(&self) -> bool {
        matches!(self.0, Kind::Default)
    }

    /// Returns the column definitions.
    #[must_use]
    pub fn columns(&self) -> Vec<Column> {
        let (builtin, custom) = self.parts();
        let custom = custom.iter().map(|it| it.column.clone());
        builtin.iter().map(Spec::definition).chain(custom).collect()
    }

    /// Builds a Table. The resource version, `continue` and remaining item count are copied from `metadata`, which is
    /// the list's or the single object's.
    #[must_use]
    pub fn table(&self, items: &[Value], metadata: &Value, options: Options) -> Value {
        let context = RowContext {
            now: options.now,
            default_class: self.default_class(items, options.list),
        };
        let rows = items.iter().map(|item| self.row(item, &context, options));
        let rows: Vec<Value> = rows.collect();
        let columns = if options.headers {
            self.columns().iter().map(Column::to_value).collect()
        } else {
            Value::Null
        };
        let mut list = Map::new();
        for key in ["resourceVersion", "continue", "remainingItemCount"] {
            // An object's own metadata has none of the last two.
            if let Some(value) = metadata.get(key).filter(|it| **it != "") {
                list.insert(key.into(), value.clone());
            }
        }
        json!({
            "kind": "Table",
            "apiVersion": version(options.beta),
            "metadata": list,
            "columnDefinitions": columns,
            "rows": rows,
        })
    }

    /// The name of the default StorageClass among `items`. For other kinds the items are not read.
    #[must_use]
    pub fn default_of(
        &self,
        items: impl Iterator<Item = Value>,
        options: Options,
    ) -> Option<String> {
        if !self.has_default(options.list) {
            return None;
        }
        let is_marked = |item: &Value| storage::default_class(std::slice::from_ref(item)).is_some();
        let marked: Vec<Value> = items.filter(is_marked).collect();
        storage::default_class(&marked).map(str::to_owned)
    }

    /// One row of [`Self::table`], for tables that are written row by row. `default` is [`Self::default_of`] all items.
    #[must_use]
    pub fn single_row(&self, item: &Value, default: Option<&str>, options: Options) -> Value {
        let context = RowContext {
            now: options.now,
            default_class: default,
        };
        self.row(item, &context, options)
    }

    fn row(&self, item: &Value, context: &RowContext<'_>, options: Options) -> Value {
        let (builtin, custom) = self.parts();
        let mut cells = Vec::with_capacity(builtin.len() + custom.len());
        for column in builtin {
            column.push_cell(item, context, &mut cells);
        }
        cells.extend(custom.iter().map(|column| column.cell(item, context)));
        // An annotation marks the bookmark that ends a watch's initial events.
        let ends = item["metadata"]["annotations"]["k8s.io/initial-events-end"] == "true";
        let object = match options.include {
            Include::Object => item.clone(),
            Include::None if !ends => Value::Null,
            Include::Metadata | Include::None => partial(item, options.beta),
        };
        let mut row = Map::new();
        row.insert("cells".into(), cells.into());
        if matches!(self.0, Kind::Pod)
            && let Some(conditions) = pods::completed(item)
        {
            row.insert("conditions".into(), conditions);
        }
        row.insert("object".into(), object);
        row.into()
    }

    /// The built-in columns, and the custom ones that follow them.
    fn parts(&self) -> (&'static [Spec], &[custom::CustomColumn]) {
        match &self.0 {
            Kind::Default => (DEFAULT, &[]),
            Kind::Pod => (pods::POD, &[]),
            Kind::StorageClass => (storage::CLASS, &[]),
            Kind::Other(columns) => (*columns, &[]),
            Kind::Custom(columns) => (&[NAME], columns.as_slice()),
        }
    }

    fn default_class<'a>(&self, items: &'a [Value], list: bool) -> Option<&'a str> {
        self.has_default(list)
            .then(|| storage::default_class(items))?
    }

    fn has_default(&self, list: bool) -> bool {
        list && matches!(self.0, Kind::StorageClass)
    }
}

/// The metadata of an object alone (`PartialObjectMetadata`), of `meta.k8s.io/v1beta1` or `v1`.
#[must_use]
pub fn partial(object: &Value, beta: bool) -> Value {
    let mut metadata = object.get("metadata").cloned().unwrap_or_else(|| json!({}));
    // Kubernetes takes the metadata of its internal type, which has fields in place of these annotations.
    let prefix = match (object["apiVersion"].as_str(), object["kind"].as_str()) {
        (Some("apps/v1"), Some("DaemonSet")) => Some("deprecated.daemonset.template.generation"),
        (Some("autoscaling/v1"), Some("HorizontalPodAutoscaler")) => {
            Some("autoscaling.alpha.kubernetes.io/")
        }
        _ => None,
    };
    if let (Some(prefix), Some(fields)) = (prefix, metadata.as_object_mut())
        && let Some(Value::Object(annotations)) = fields.get_mut("annotations")
    {
        annotations.retain(|key, _| !key.starts_with(prefix));
        if annotations.is_empty() {
            fields.remove("annotations");
        }
    }
    json!({"kind": "PartialObjectMetadata", "apiVersion": version(beta), "metadata": metadata})
}

fn version(beta: bool) -> &'static str {
    if beta {
        "meta.k8s.io/v1beta1"
    } else {
        "meta.k8s.io/v1"
    }
}

fn specs_of(group: &str, kind: &str) -> Option<&'static [Spec]> {
    Some(match (group, kind) {
        ("", "PodTemplate") => pods::TEMPLATE,
        ("", "ReplicationController") => apps::REPLICATION_CONTROLLER,
        ("", "Service") => services::SERVICE,
        ("", "Endpoints") => services::ENDPOINTS,
        ("", "Node") => nodes::NODE,
        ("", "ComponentStatus") => nodes::COMPONENT_STATUS,
        ("", "PersistentVolume") => storage::VOLUME,
        ("", "PersistentVolumeClaim") => storage::CLAIM,
        ("", "Namespace") => config::NAMESPACE,
        ("", "Secret") => config::SECRET,
        ("", "ConfigMap") => config::CONFIG_MAP,
        ("", "ServiceAccount") => AGED,
        ("", "ResourceQuota") => config::QUOTA,
        ("", "Event") => events::EVENT,
        ("admissionregistration.k8s.io", "MutatingWebhookConfiguration") => admission::WEBHOOKS,
        ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration") => admission::WEBHOOKS,
        ("admissionregistration.k8s.io", "MutatingAdmissionPolicy") => admission::MUTATING_POLICY,
        ("admissionregistration.k8s.io", "ValidatingAdmissionPolicy") => {
            admission::VALIDATING_POLICY
        }
        ("admissionregistration.k8s.io", "MutatingAdmissionPolicyBinding") => admission::BINDING,
        ("admissionregistration.k8s.io", "ValidatingAdmissionPolicyBinding") => admission::BINDING,
        ("apiextensions.k8s.io", "CustomResourceDefinition") => config::CRD,
        ("apiregistration.k8s.io", "APIService") => config::API_SERVICE,
        ("apps", "ReplicaSet") => apps::REPLICA_SET,
        ("apps", "Deployment") => apps::DEPLOYMENT,
        ("apps", "StatefulSet") => apps::STATEFUL_SET,
        ("apps", "DaemonSet") => apps::DAEMON_SET,
        ("apps", "ControllerRevision") => apps::REVISION,
        ("autoscaling", "HorizontalPodAutoscaler") => autoscaling::AUTOSCALER,
        ("autoscaling", "Scale") => autoscaling::SCALE,
        ("batch", "Job") => jobs::JOB,
        ("batch", "CronJob") => jobs::CRON_JOB,
        ("certificates.k8s.io", "CertificateSigningRequest") => certificates::SIGNING_REQUEST,
        ("certificates.k8s.io", "ClusterTrustBundle") => certificates::TRUST_BUNDLE,
        ("certificates.k8s.io", "PodCertificateRequest") => certificates::POD_REQUEST,
        ("coordination.k8s.io", "Lease") => nodes::LEASE,
        ("discovery.k8s.io", "EndpointSlice") => services::ENDPOINT_SLICE,
        ("events.k8s.io", "Event") => events::EVENT,
        ("flowcontrol.apiserver.k8s.io", "FlowSchema") => admission::FLOW_SCHEMA,
        ("flowcontrol.apiserver.k8s.io", "PriorityLevelConfiguration") => admission::PRIORITY_LEVEL,
        ("metrics.k8s.io", "NodeMetrics") => metrics::NODE,
        ("metrics.k8s.io", "PodMetrics") => metrics::POD,
        ("networking.k8s.io", "Ingress") => network::INGRESS,
        ("networking.k8s.io", "IngressClass") => network::INGRESS_CLASS,
        ("networking.k8s.io", "NetworkPolicy") => network::POLICY,
        ("networking.k8s.io", "ServiceCIDR") => network::SERVICE_CIDR,
        ("networking.k8s.io", "IPAddress") => network::IP_ADDRESS,
        ("node.k8s.io", "RuntimeClass") => nodes::RUNTIME_CLASS,
        ("policy", "PodDisruptionBudget") => apps::DISRUPTION_BUDGET,
        ("rbac.authorization.k8s.io", "RoleBinding" | "ClusterRoleBinding") => config::ROLE_BINDING,
        ("resource.k8s.io", "DeviceClass" | "ResourceClaimTemplate") => AGED,
        ("resource.k8s.io", "ResourceClaim") => resource::CLAIM,
        ("resource.k8s.io", "ResourceSlice") => resource::SLICE,
        ("resource.k8s.io", "DeviceTaintRule") => resource::TAINT_RULE,
        ("scheduling.k8s.io", "PriorityClass") => nodes::PRIORITY_CLASS,
        ("storage.k8s.io", "VolumeAttributesClass") => storage::ATTRIBUTES_CLASS,
        ("storage.k8s.io", "VolumeAttachment") => storage::ATTACHMENT,
        ("storage.k8s.io", "CSINode") => storage::CSI_NODE,
        ("storage.k8s.io", "CSIDriver") => storage::CSI_DRIVER,
        ("storagemigration.k8s.io", "StorageVersionMigration") => config::MIGRATION,
        _ => return None,
    })
}

/// For kinds without their own columns.
const DEFAULT: &[Spec] = &[NAME, CREATED];

/// For kinds that show only their age.
const AGED: &[Spec] = &[NAME, AGE];

#[cfg(test)]
mod tests;
