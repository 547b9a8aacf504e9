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
pub use column::Column;
pub use custom::ColumnError;

use column::{AGE, CREATED, NAME};
use get::Get as _;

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
    Builtin(&'static Builtin),
    Custom(Vec<custom::CustomColumn>),
}

/// The columns of a built-in kind.
#[derive(Debug)]
struct Builtin {
    columns: &'static [Column],
    cells: fn(&Value, &RowContext<'_>) -> Vec<Value>,
    /// The conditions of a row (`Completed`), beside its cells.
    conditions: Option<fn(&Value) -> Option<Value>>,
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
        let found = match group {
            "" => core(kind),
            "apps" => apps::kind(kind),
            "batch" => jobs::kind(kind),
            "autoscaling" => autoscaling::kind(kind),
            "policy" => apps::policy(kind),
            "networking.k8s.io" => network::kind(kind),
            "discovery.k8s.io" => services::discovery(kind),
            "events.k8s.io" => events::kind(kind),
            "storage.k8s.io" => storage::classes(kind),
            "node.k8s.io" | "coordination.k8s.io" | "scheduling.k8s.io" => nodes::around(kind),
            "rbac.authorization.k8s.io" => config::bindings(kind),
            "certificates.k8s.io" => certificates::kind(kind),
            "admissionregistration.k8s.io" => admission::kind(kind),
            "flowcontrol.apiserver.k8s.io" => admission::flow(kind),
            "resource.k8s.io" => resource::kind(kind),
            "apiextensions.k8s.io" | "apiregistration.k8s.io" | "storagemigration.k8s.io" => {
                config::servers(kind)
            }
            "metrics.k8s.io" => metrics::kind(kind),
            _ => None,
        };
        Self(Kind::Builtin(found.unwrap_or(&DEFAULT)))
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
        matches!(self.0, Kind::Builtin(kind) if std::ptr::eq(kind, &raw const DEFAULT))
    }

    /// Returns the column definitions.
    #[must_use]
    pub fn columns(&self) -> Vec<Column> {
        match &self.0 {
            Kind::Builtin(kind) => kind.columns.to_vec(),
            Kind::Custom(columns) => {
                let own = columns.iter().map(|column| column.column.clone());
                std::iter::once(NAME).chain(own).collect()
            }
        }
    }

    /// Builds a Table. The resource version, `continue` and remaining item count are copied from `metadata`, which is
    /// the list's or the single object's.
    #[must_use]
    pub fn table(&self, items: &[Value], metadata: &Value, options: Options) -> Value {
        let moment = RowContext {
            now: options.now,
            default_class: self.default_class(items, options.list),
        };
        let rows = items.iter().map(|item| self.row(item, &moment, options));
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
        let moment = RowContext {
            now: options.now,
            default_class: default,
        };
        self.row(item, &moment, options)
    }

    fn row(&self, item: &Value, moment: &RowContext<'_>, options: Options) -> Value {
        let (cells, conditions) = match &self.0 {
            Kind::Builtin(kind) => {
                let reported = kind.conditions.and_then(|reported| reported(item));
                ((kind.cells)(item, moment), reported)
            }
            Kind::Custom(columns) => (custom::cells(columns, item, moment), None),
        };
        // An annotation marks the bookmark that ends a watch's initial events.
        let ends = item["metadata"]["annotations"]["k8s.io/initial-events-end"] == "true";
        let object = match options.include {
            Include::Object => item.clone(),
            Include::None if !ends => Value::Null,
            Include::Metadata | Include::None => partial(item, options.beta),
        };
        let mut row = Map::new();
        row.insert("cells".into(), cells.into());
        if let Some(conditions) = conditions {
            row.insert("conditions".into(), conditions);
        }
        row.insert("object".into(), object);
        row.into()
    }

    fn default_class<'a>(&self, items: &'a [Value], list: bool) -> Option<&'a str> {
        self.has_default(list)
            .then(|| storage::default_class(items))?
    }

    fn has_default(&self, list: bool) -> bool {
        list && matches!(self.0, Kind::Builtin(kind) if std::ptr::eq(kind, &raw const storage::CLASS))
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

fn core(kind: &str) -> Option<&'static Builtin> {
    pods::kind(kind)
        .or_else(|| services::kind(kind))
        .or_else(|| nodes::kind(kind))
        .or_else(|| storage::kind(kind))
        .or_else(|| config::kind(kind))
        .or_else(|| events::kind(kind))
        .or_else(|| apps::core(kind))
}

/// For kinds without their own columns.
static DEFAULT: Builtin = Builtin {
    columns: &[NAME, CREATED],
    cells: |object, _| {
        let created = object.text("metadata.creationTimestamp");
        // A missing time is Go's zero time.
        let created = if created.is_empty() {
            "0001-01-01T00:00:00Z"
        } else {
            created
        };
        vec![object.name(), created.into()]
    },
    conditions: None,
};

/// For kinds that show only their age.
static AGED: Builtin = Builtin {
    columns: &[NAME, AGE],
    cells: |object, moment| vec![object.name(), object.age(moment)],
    conditions: None,
};

#[cfg(test)]
mod tests;
