//! Conversions from old storage versions to `v1`. Each result still has to be normalized.

#![allow(
    clippy::unnecessary_wraps,
    reason = "all have the type of the table's conversions"
)]

use serde_json::{Map, Value, json};

use crate::versions::rename;
use crate::wire::DecodeError;

type Converted = Result<(), DecodeError>;

/// The items of the list at a JSON pointer.
fn items<'a>(
    object: &'a mut Value,
    pointer: &str,
) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    let list = object.pointer_mut(pointer).and_then(Value::as_array_mut);
    list.into_iter().flatten()
}

/// The fields of the object at a JSON pointer.
fn fields<'a>(object: &'a mut Value, pointer: &str) -> Option<&'a mut Map<String, Value>> {
    object.pointer_mut(pointer)?.as_object_mut()
}

/// A CRD of `v1beta1` holds once, in its spec, what all its versions have in common.
pub(super) fn definition(object: &mut Value) -> Converted {
    const SHARED: [(&str, &str); 4] = [
        ("validation", "schema"),
        ("subresources", "subresources"),
        ("additionalPrinterColumns", "additionalPrinterColumns"),
        ("selectableFields", "selectableFields"),
    ];
    let Some(spec) = fields(object, "/spec") else {
        return Ok(());
    };
    let only = spec.remove("version");
    let mut versions = match spec.remove("versions") {
        Some(Value::Array(versions)) if !versions.is_empty() => versions,
        _ => {
            Vec::from_iter(only.map(|name| json!({"name": name, "served": true, "storage": true})))
        }
    };
    for (from, to) in SHARED {
        if let Some(shared) = spec.remove(from).filter(|shared| !shared.is_null()) {
            for version in versions.iter_mut().filter_map(Value::as_object_mut) {
                version.insert(to.to_owned(), shared.clone());
            }
        }
    }
    for version in &mut versions {
        for column in items(version, "/additionalPrinterColumns") {
            rename(column, "JSONPath", "jsonPath");
        }
    }
    spec.insert("versions".to_owned(), versions.into());
    // Before the field existed nothing was pruned.
    spec.entry("preserveUnknownFields").or_insert(true.into());
    if let Some(conversion) = fields(object, "/spec/conversion") {
        let config = conversion.remove("webhookClientConfig");
        let reviews = conversion.remove("conversionReviewVersions");
        if config.is_some() || reviews.is_some() {
            let reviews = reviews.unwrap_or_else(|| json!(["v1beta1"]));
            let webhook = json!({"clientConfig": config, "conversionReviewVersions": reviews});
            conversion.insert("webhook".to_owned(), webhook);
        }
    }
    crate::defaults::crd::default_definition(object);
    Ok(())
}

/// Conditions of `v1beta1` had no status at first: being there meant being true.
pub(super) fn signing_request(object: &mut Value) -> Converted {
    for condition in items(object, "/status/conditions") {
        if condition["status"] == "" {
            condition["status"] = "True".into();
        }
    }
    Ok(())
}

/// The zone of an endpoint was a key of its topology, which also repeated its node.
pub(super) fn endpoint_slice(object: &mut Value) -> Converted {
    const HOST: &str = "kubernetes.io/hostname";
    for endpoint in items(object, "/endpoints").filter_map(Value::as_object_mut) {
        let Some(Value::Object(mut topology)) = endpoint.remove("topology") else {
            continue;
        };
        if let Some(zone) = topology.remove("topology.kubernetes.io/zone") {
            endpoint.insert("zone".to_owned(), zone);
        }
        if topology.get(HOST) == endpoint.get("nodeName") {
            topology.remove(HOST);
        }
        endpoint.insert("deprecatedTopology".to_owned(), topology.into());
    }
    Ok(())
}

/// The shares of a priority level had another name.
pub(super) fn assured_shares(object: &mut Value) -> Converted {
    if let Some(limited) = object.pointer_mut("/spec/limited") {
        rename(
            limited,
            "assuredConcurrencyShares",
            "nominalConcurrencyShares",
        );
    }
    zero_shares(object)
}

/// Zero shares meant the default, unless an annotation said that zero was meant.
pub(super) fn zero_shares(object: &mut Value) -> Converted {
    const MEANT: &str = "flowcontrol.k8s.io/v1beta3-preserve-zero-concurrency-shares";
    const SHARES: &str = "nominalConcurrencyShares";
    let annotations = fields(object, "/metadata/annotations");
    if annotations.and_then(|all| all.remove(MEANT)).is_none()
        && let Some(limited) = fields(object, "/spec/limited")
        && limited.get(SHARES).is_some_and(|shares| *shares == 0)
    {
        limited.remove(SHARES);
    }
    Ok(())
}

/// A backend named its Service and port in two fields of its own.
pub(super) fn ingress(object: &mut Value) -> Converted {
    fn backend(of: &mut Value) {
        let Some(backend) = fields(of, "/backend") else {
            return;
        };
        let port = match backend.remove("servicePort") {
            Some(name @ Value::String(_)) => json!({"name": name}),
            number => json!({"number": number}),
        };
        if let Some(name) = backend.remove("serviceName") {
            backend.insert("service".to_owned(), json!({"name": name, "port": port}));
        }
    }
    for rule in items(object, "/spec/rules") {
        for path in items(rule, "/http/paths") {
            backend(path);
            if path["pathType"].is_null() {
                path["pathType"] = "ImplementationSpecific".into();
            }
        }
    }
    if let Some(spec) = object.get_mut("spec") {
        backend(spec);
        rename(spec, "backend", "defaultBackend");
    }
    Ok(())
}

/// An empty selector selects no pod in `v1beta1` and every pod in `v1`. Each version writes the other's as a
/// requirement on a label that no pod has.
pub(super) fn disruption_budget(object: &mut Value) -> Converted {
    let on_label = |operator: &str| {
        let key = "pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match";
        json!({"matchExpressions": [{"key": key, "operator": operator}]})
    };
    if let Some(selector) = object.pointer_mut("/spec/selector") {
        if *selector == json!({}) {
            *selector = on_label("Exists");
        } else if *selector == on_label("DoesNotExist") {
            *selector = json!({});
        }
    }
    Ok(())
}

/// Without the two fields that `v1` has dropped, a rule would taint more devices than it was written for.
pub(super) fn taint_rule(object: &mut Value) -> Converted {
    let selector = &object["spec"]["deviceSelector"];
    let mut dropped = ["deviceClassName", "selectors"].into_iter();
    match dropped.find(|field| selector.get(field).is_some()) {
        Some(field) => Err(DecodeError::Value(format!(
            "spec.deviceSelector.{field} of a v1alpha3 DeviceTaintRule has no equivalent in v1"
        ))),
        None => Ok(()),
    }
}

/// A request of a claim, or of a claim's template, held the fields of `exactly` itself.
pub(super) fn claim(object: &mut Value) -> Converted {
    for requests in ["/spec/devices/requests", "/spec/spec/devices/requests"] {
        for request in items(object, requests).filter_map(Value::as_object_mut) {
            let (own, exactly): (Map<_, _>, Map<_, _>) = std::mem::take(request)
                .into_iter()
                .partition(|(key, _)| key == "name" || key == "firstAvailable");
            *request = own;
            if !exactly.is_empty() {
                request.insert("exactly".to_owned(), exactly.into());
            }
        }
    }
    Ok(())
}

/// A device held all but its name in `basic`, and the node selection of a slice was written even where empty.
pub(super) fn resource_slice(object: &mut Value) -> Converted {
    for device in items(object, "/spec/devices").filter_map(Value::as_object_mut) {
        if let Some(Value::Object(basic)) = device.remove("basic") {
            device.extend(basic);
        }
    }
    if let Some(spec) = fields(object, "/spec") {
        spec.retain(|key, value| match key.as_str() {
            "nodeName" => *value != "",
            "allNodes" => *value != false,
            _ => true,
        });
    }
    Ok(())
}
