//! Preparation of pods and templates before validation (`PrepareForCreate` and `PrepareForUpdate` in Kubernetes'
//! `pkg/registry/core/pod/strategy.go`).

use serde_json::{Map, Value, json};

use super::annotations::{APPARMOR_OF, has_profiles};
use super::{apparmor, containers, gates};
use crate::pod_resources::{self, Field, JsonPod, Options, is_pod_level_resource};
use crate::quantity::Quantity;
use crate::status::field::Path;
use crate::unstructured::{at_mut, is_set, items, text};
use crate::validate::amounts;

/// The obsolete annotations for init containers.
const OLD: [&str; 4] = [
    "pod.beta.kubernetes.io/init-containers",
    "pod.alpha.kubernetes.io/init-containers",
    "pod.beta.kubernetes.io/init-container-statuses",
    "pod.alpha.kubernetes.io/init-container-statuses",
];
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";
const PREFERRED: &str = "preferredDuringSchedulingIgnoredDuringExecution";

/// Drops the disabled fields of a pod or template; `old` is null on create.
pub fn drop_disabled_fields(object: &mut Value, old: &Value) {
    let annotations = at_mut(object, "/metadata/annotations");
    if let Some(annotations) = annotations.and_then(Value::as_object_mut) {
        OLD.iter().for_each(|key| {
            annotations.remove(*key);
        });
        if annotations.is_empty()
            && let Some(meta) = object["metadata"].as_object_mut()
        {
            meta.remove("annotations");
        }
    }
    if is_set(&object["spec"]) {
        gates::drop_disabled(&mut object["spec"], &old["spec"]);
    }
}

/// Prepares a new pod for storage, and returns warnings.
pub fn create(pod: &mut Value) -> Vec<String> {
    drop_disabled_fields(pod, &Value::Null);
    merge_keys(pod);
    let warnings = profiles(pod);
    default_pod_resources(&mut pod["spec"]);
    warnings
}

/// Merges the pod's label values into the selectors that have `matchLabelKeys` or `mismatchLabelKeys`.
fn merge_keys(pod: &mut Value) {
    if !is_set(&pod["spec"]["affinity"]) && !is_set(&pod["spec"]["topologySpreadConstraints"]) {
        return;
    }
    let labels = pod["metadata"]["labels"].clone();
    let merge = |term: &mut Value| {
        for (field, operator) in [("matchLabelKeys", "In"), ("mismatchLabelKeys", "NotIn")] {
            let keys: Vec<String> = items(&term[field])
                .iter()
                .map(|key| text(key).to_owned())
                .collect();
            let Some(selector) = term["labelSelector"].as_object_mut() else {
                return;
            };
            for key in keys.iter().filter(|key| is_set(&labels[key.as_str()])) {
                let one =
                    json!({"key": key, "operator": operator, "values": [labels[key.as_str()]]});
                let expressions = selector
                    .entry("matchExpressions")
                    .or_insert_with(|| json!([]));
                if let Some(expressions) = expressions.as_array_mut() {
                    expressions.push(one);
                }
            }
        }
    };
    let spec = &mut pod["spec"];
    let each = |list: Option<&mut Value>, within: &str| {
        for one in list.and_then(Value::as_array_mut).into_iter().flatten() {
            match within {
                "" => merge(one),
                within => one.get_mut(within).into_iter().for_each(merge),
            }
        }
    };
    for field in ["podAffinity", "podAntiAffinity"] {
        if let Some(affinity) = spec.get_mut("affinity").and_then(|all| all.get_mut(field)) {
            each(affinity.get_mut(PREFERRED), "podAffinityTerm");
            each(affinity.get_mut(REQUIRED), "");
        }
    }
    each(spec.get_mut("topologySpreadConstraints"), "");
}

/// Converts an AppArmor annotation to its field.
pub(super) fn profile(annotation: &str) -> Option<Value> {
    match annotation {
        "unconfined" => Some(json!({"type": "Unconfined"})),
        "runtime/default" => Some(json!({"type": "RuntimeDefault"})),
        other => {
            let file = other
                .strip_prefix("localhost/")
                .filter(|file| !file.is_empty())?;
            Some(json!({"type": "Localhost", "localhostProfile": file}))
        }
    }
}

/// Annotations about AppArmor become fields.
fn profiles(pod: &mut Value) -> Vec<String> {
    let mut warnings = Vec::new();
    if !has_profiles(&pod["metadata"]["annotations"]) || pod["spec"]["os"]["name"] == "windows" {
        return warnings;
    }
    let annotations = pod["metadata"]["annotations"].clone();
    let whole = pod["spec"]["securityContext"]["appArmorProfile"].clone();
    for list in ["containers", "initContainers", "ephemeralContainers"] {
        let list = pod["spec"].get_mut(list).and_then(Value::as_array_mut);
        for container in list.into_iter().flatten() {
            let key = format!("{APPARMOR_OF}{}", text(&container["name"]));
            let Some(annotation) = annotations[&key].as_str() else {
                continue;
            };
            if is_set(&container["securityContext"]["appArmorProfile"]) {
                continue;
            }
            let converted = profile(annotation).filter(|converted| {
                let mut problems = Vec::new();
                apparmor::check(converted, &Path::EMPTY, &mut problems);
                problems.is_empty()
            });
            if converted.as_ref() == Some(&whole) {
                continue;
            }
            if let Some(converted) = converted {
                if !is_set(&container["securityContext"]) {
                    container["securityContext"] = json!({});
                }
                container["securityContext"]["appArmorProfile"] = converted;
            }
            warnings.push(format!(
                "metadata.annotations[{key}]: deprecated since v1.30; use the \"appArmorProfile\" field instead"
            ));
        }
    }
    warnings
}

/// Defaults pod-level resources from those of the containers.
pub(super) fn default_pod_resources(spec: &mut Value) {
    let own = &spec["resources"];
    let get =
        |field: &str| -> Map<String, Value> { own[field].as_object().cloned().unwrap_or_default() };
    let (mut requests, mut limits) = (get("requests"), get("limits"));
    if requests.is_empty() && limits.is_empty() {
        return;
    }
    let total =
        |field| pod_resources::total(&JsonPod::from_spec(spec), field, Options::CONTAINERS_ONLY);
    let max = total(Field::Limits);
    for (name, sum) in &max {
        if amounts::is_huge(name) && !requests.contains_key(name) && !limits.contains_key(name) {
            limits.insert(name.clone(), sum.to_string().into());
        }
    }
    for (name, sum) in &total(Field::Requests) {
        if is_pod_level_resource(name)
            && amounts::may_overcommit(name)
            && !requests.contains_key(name)
        {
            requests.insert(name.to_owned(), sum.to_string().into());
        }
    }
    for (name, limit) in &limits {
        if is_pod_level_resource(name) && !requests.contains_key(name) {
            requests.insert(name.clone(), limit.clone());
        }
    }
    let is_limited = |name: &str| {
        let mut all = true;
        containers(spec, &Path::EMPTY, |container, _| {
            all &= is_set(&container["resources"]["limits"][name])
        });
        all
    };
    for (name, request) in &requests {
        if !is_pod_level_resource(name) || limits.contains_key(name) || !is_limited(name) {
            continue;
        }
        if let Some(sum) = max.get(name.as_str()) {
            let requested = amounts::amount(request);
            let max: &Quantity = if requested > *sum { &requested } else { sum };
            limits.insert(name.clone(), max.to_string().into());
        }
    }
    for (field, list) in [("requests", requests), ("limits", limits)] {
        if !list.is_empty() {
            spec["resources"][field] = Value::Object(list);
        }
    }
}

/// Prepares a pod update.
pub fn update(pod: &mut Value, old: &Value) {
    // Clients that do not know the field leave it out.
    if !is_set(&pod["spec"]["resources"]) && is_set(&old["spec"]["resources"]) {
        pod["spec"]["resources"] = old["spec"]["resources"].clone();
    }
    drop_disabled_fields(pod, old);
}

/// Prepares a resize: only resource changes are kept, unless the list of containers differs.
pub fn resize(pod: &mut Value, old: &Value) {
    let lists = ["containers", "initContainers"];
    let count = |of: &Value, list: &str| items(&of["spec"][list]).len();
    if lists
        .iter()
        .all(|list| count(pod, list) == count(old, list))
    {
        let given = std::mem::replace(&mut pod["spec"], old["spec"].clone());
        for list in lists {
            let (now, before) = (items(&given[list]), items(&old["spec"][list]));
            if now
                .iter()
                .zip(before)
                .any(|(now, before)| now["name"] != before["name"])
            {
                pod["spec"][list] = given[list].clone();
                continue;
            }
            for (at, container) in now.iter().enumerate() {
                for field in ["resources", "resizePolicy"] {
                    put(&mut pod["spec"][list][at], field, &container[field]);
                }
            }
        }
        put(&mut pod["spec"], "resources", &given["resources"]);
    }
    if !is_set(&pod["spec"]["resources"]) && is_set(&old["spec"]["resources"]) {
        pod["spec"]["resources"] = old["spec"]["resources"].clone();
    }
    if is_set(&pod["spec"]["resources"]) {
        default_pod_resources(&mut pod["spec"]);
    }
    drop_disabled_fields(pod, old);
}

fn put(object: &mut Value, field: &str, value: &Value) {
    if let Some(object) = object.as_object_mut() {
        match value {
            Value::Null => object.remove(field),
            value => object.insert(field.to_owned(), value.clone()),
        };
    }
}
