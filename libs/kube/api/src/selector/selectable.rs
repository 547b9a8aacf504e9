//! The fields of each kind that field selectors support.
//!
//! Source: the field label conversions in Kubernetes' `pkg/apis/*/*/conversion.go`, and the `ToSelectableFields`
//! functions in its `pkg/registry/*/*/strategy.go`.

use serde_json::Value;

use super::SelectorError;
use crate::status::text::quote;

/// The fields that objects of a kind can be selected by, and how each is read.
#[derive(Clone, Debug)]
pub struct Selectable {
    fields: Vec<Field>,
    error_style: ErrorStyle,
}

#[derive(Clone, Debug)]
struct Field {
    label: Box<str>,
    /// The paths of the value; the first non-empty one wins.
    paths: Vec<Box<[Box<str>]>>,
    /// The value of an absent field.
    zero: &'static str,
}

#[derive(Clone, Copy, Debug)]
enum ErrorStyle {
    Known,
    Plain,
    Job,
    Slice,
}

const NAME: Row = ("metadata.name", "metadata.name", "");
const NAMESPACE: Row = ("metadata.namespace", "metadata.namespace", "");

/// Label, paths separated by `|`, zero value.
type Row = (&'static str, &'static str, &'static str);

const POD: [Row; 11] = [
    ("spec.nodeName", "spec.nodeName", ""),
    ("spec.restartPolicy", "spec.restartPolicy", ""),
    ("spec.schedulerName", "spec.schedulerName", ""),
    ("spec.serviceAccountName", "spec.serviceAccountName", ""),
    ("spec.hostNetwork", "spec.hostNetwork", "false"),
    ("status.phase", "status.phase", ""),
    ("status.podIP", "status.podIP|status.podIPs.0.ip", ""),
    // Kubernetes takes the label, but gives it no value.
    ("status.podIPs", "", ""),
    ("status.nominatedNodeName", "status.nominatedNodeName", ""),
    // A legacy alias from early v1 clients.
    ("spec.host", "spec.nodeName", ""),
    NAMESPACE,
];

/// The two Event APIs name their fields differently, and the object may be in either.
const EVENT: [Row; 12] = [
    (
        "involvedObject.kind",
        "involvedObject.kind|regarding.kind",
        "",
    ),
    (
        "involvedObject.namespace",
        "involvedObject.namespace|regarding.namespace",
        "",
    ),
    (
        "involvedObject.name",
        "involvedObject.name|regarding.name",
        "",
    ),
    ("involvedObject.uid", "involvedObject.uid|regarding.uid", ""),
    (
        "involvedObject.apiVersion",
        "involvedObject.apiVersion|regarding.apiVersion",
        "",
    ),
    (
        "involvedObject.resourceVersion",
        "involvedObject.resourceVersion|regarding.resourceVersion",
        "",
    ),
    (
        "involvedObject.fieldPath",
        "involvedObject.fieldPath|regarding.fieldPath",
        "",
    ),
    ("reason", "reason", ""),
    (
        "reportingComponent",
        "reportingComponent|reportingController",
        "",
    ),
    ("type", "type", ""),
    NAMESPACE,
    // Last, because only this API has it and both share one order of values.
    (
        "source",
        "source.component|deprecatedSource.component|reportingComponent|reportingController",
        "",
    ),
];

impl Selectable {
    /// The selectable fields of a built-in kind.
    #[must_use]
    pub fn builtin(group: &str, kind: &str) -> Self {
        match (group, kind) {
            ("", "Pod") => Self::of(&POD, ErrorStyle::Plain),
            ("", "Event") => Self::of(&EVENT, ErrorStyle::Plain),
            ("events.k8s.io", "Event") => Self::regarding(),
            ("", "Node") => Self::of(
                &[("spec.unschedulable", "spec.unschedulable", "false")],
                ErrorStyle::Plain,
            ),
            ("", "ReplicationController") => Self::of(
                &[NAMESPACE, ("status.replicas", "status.replicas", "0")],
                ErrorStyle::Plain,
            ),
            ("", "Namespace") => {
                Self::of(&[("status.phase", "status.phase", "")], ErrorStyle::Plain)
            }
            ("", "Secret") => Self::of(&[NAMESPACE, ("type", "type", "")], ErrorStyle::Plain),
            ("", "Service") => Self::of(
                &[
                    NAMESPACE,
                    ("spec.clusterIP", "spec.clusterIP", ""),
                    ("spec.type", "spec.type", ""),
                ],
                ErrorStyle::Plain,
            ),
            ("batch", "Job") => Self::of(
                &[NAMESPACE, ("status.successful", "status.succeeded", "0")],
                ErrorStyle::Job,
            ),
            ("certificates.k8s.io", "CertificateSigningRequest" | "ClusterTrustBundle") => {
                Self::of(
                    &[("spec.signerName", "spec.signerName", "")],
                    ErrorStyle::Plain,
                )
            }
            ("certificates.k8s.io", "PodCertificateRequest") => Self::of(
                &[
                    ("spec.signerName", "spec.signerName", ""),
                    ("spec.podName", "spec.podName", ""),
                    ("spec.nodeName", "spec.nodeName", ""),
                ],
                ErrorStyle::Plain,
            ),
            ("resource.k8s.io", "ResourceSlice") => Self::of(
                &[
                    ("spec.nodeName", "spec.nodeName", ""),
                    ("spec.driver", "spec.driver", ""),
                    ("spec.pool.name", "spec.pool.name", ""),
                ],
                ErrorStyle::Slice,
            ),
            _ => Self::of(&[NAMESPACE], ErrorStyle::Known),
        }
    }

    /// The selectable fields of a custom resource, from the `jsonPath`s of `selectableFields` (`.spec.color`).
    #[must_use]
    pub fn custom<'a>(namespaced: bool, paths: impl IntoIterator<Item = &'a str>) -> Self {
        let mut result = if namespaced {
            Self::of(&[NAMESPACE], ErrorStyle::Plain)
        } else {
            Self::of(&[], ErrorStyle::Plain)
        };
        for path in paths {
            let path = path.strip_prefix('.').unwrap_or(path);
            result.fields.push(Field::of(path, path, ""));
        }
        result
    }

    fn of(rows: &[Row], error_style: ErrorStyle) -> Self {
        let rows = [NAME].into_iter().chain(rows.iter().copied());
        Self {
            fields: rows
                .map(|(label, paths, zero)| Field::of(label, paths, zero))
                .collect(),
            error_style,
        }
    }

    fn regarding() -> Self {
        let mut result = Self::of(&EVENT, ErrorStyle::Plain);
        result.fields.retain(|field| &*field.label != "source");
        for field in &mut result.fields {
            if let Some(rest) = field.label.strip_prefix("involvedObject") {
                field.label = format!("regarding{rest}").into();
            } else if &*field.label == "reportingComponent" {
                field.label = "reportingController".into();
            }
        }
        result
    }

    /// The labels, in the order of [`Self::values`].
    pub fn labels(&self) -> impl Iterator<Item = &str> {
        self.fields.iter().map(|field| &*field.label)
    }

    /// The index of a label in [`Self::labels`].
    ///
    /// # Errors
    ///
    /// If the kind cannot be selected by it, with Kubernetes' messages.
    pub fn find(&self, label: &str) -> Result<usize, SelectorError> {
        let mut labels = self.labels();
        labels
            .position(|it| it == label)
            .ok_or_else(|| self.unsupported(label))
    }

    fn unsupported(&self, label: &str) -> SelectorError {
        SelectorError(match self.error_style {
            ErrorStyle::Known => format!(
                "{} is not a known field selector: only \"metadata.name\", \"metadata.namespace\"",
                quote(label)
            ),
            ErrorStyle::Plain => format!("field label not supported: {label}"),
            ErrorStyle::Job => format!("field label {} not supported for Job", quote(label)),
            ErrorStyle::Slice => format!(
                "field label not supported for resource.k8s.io/v1, Kind=ResourceSlice: {label}"
            ),
        })
    }

    /// The object's field values. An absent field has its zero value.
    #[must_use]
    pub fn values(&self, object: &Value) -> Vec<String> {
        let values = self.fields.iter().map(|field| field.read(object));
        values.collect()
    }
}

impl Field {
    fn of(label: &str, paths: &str, zero: &'static str) -> Self {
        let paths = paths.split('|').filter(|path| !path.is_empty());
        let steps = |path: &str| path.split('.').map(Into::into).collect();
        Self {
            label: label.into(),
            paths: paths.map(steps).collect(),
            zero,
        }
    }

    fn read(&self, object: &Value) -> String {
        for path in &self.paths {
            let found = path.iter().try_fold(object, |at, step| match at {
                Value::Array(items) => step.parse().ok().and_then(|at: usize| items.get(at)),
                at => at.get(&**step),
            });
            let text = match found {
                Some(Value::String(text)) => text.clone(),
                Some(Value::Bool(it)) => it.to_string(),
                Some(Value::Number(it)) => it.to_string(),
                _ => continue,
            };
            if !text.is_empty() {
                return text;
            }
        }
        self.zero.to_owned()
    }
}
