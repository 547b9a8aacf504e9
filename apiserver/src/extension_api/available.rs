//! The `Available` condition of an APIService, as far as its Service and EndpointSlices determine it. Reasons and
//! messages match kube-aggregator's `controllers/status`.

use serde_json::{Value, json};

use super::registration::Reference;
use super::resolver;

/// The status, reason and message of the `Available` condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Availability {
    pub(crate) is_available: bool,
    pub(crate) reason: &'static str,
    pub(crate) message: String,
}

impl Availability {
    /// The condition of a locally served group version.
    pub(crate) fn local() -> Self {
        Self {
            is_available: true,
            reason: "Local",
            message: "Local APIServices are always available".to_owned(),
        }
    }

    /// The condition of a server that passed its probe.
    pub(crate) fn passed() -> Self {
        Self {
            is_available: true,
            reason: "Passed",
            message: "all checks passed".to_owned(),
        }
    }

    /// The condition of an unavailable server.
    pub(crate) fn not(reason: &'static str, message: String) -> Self {
        Self {
            is_available: false,
            reason,
            message,
        }
    }

    fn status(&self) -> &'static str {
        match self.is_available {
            true => "True",
            false => "False",
        }
    }
}

/// Checks the Service and its EndpointSlices for a reason that the server cannot be reached, before it is probed.
pub(crate) fn precheck(
    reference: &Reference,
    service: Option<&Value>,
    slices: &[Value],
) -> Result<(), Availability> {
    let Reference {
        namespace,
        name,
        port,
        ..
    } = reference;
    let of = format!("service/{name} in {namespace:?}");
    let Some(service) = service else {
        let message = format!("{of} is not present");
        return Err(Availability::not("ServiceNotFound", message));
    };
    if service["spec"]["type"] != "ClusterIP" {
        return Ok(());
    }
    let ports = service["spec"]["ports"].as_array();
    let mut ports = ports.into_iter().flatten();
    let Some(found) = ports.find(|it| it["port"] == *port) else {
        let message = format!("{of} is not listening on port {port}");
        return Err(Availability::not("ServicePortError", message));
    };
    if slices.is_empty() {
        let message = format!("cannot find endpointslices for {of}");
        return Err(Availability::not("EndpointsNotFound", message));
    }
    let named = found["name"].as_str().unwrap_or_default();
    if !resolver::has_endpoint(slices, named) {
        let message = format!("endpointslices for {of} have no addresses with port name {named:?}");
        return Err(Availability::not("MissingEndpoints", message));
    }
    Ok(())
}

/// Returns the `Available` condition of an APIService.
fn condition(object: &Value) -> Option<&Value> {
    let conditions = object["status"]["conditions"].as_array()?;
    conditions.iter().find(|it| it["type"] == "Available")
}

/// Whether an APIService's `Available` condition is true.
pub(crate) fn is_available(object: &Value) -> bool {
    condition(object).is_some_and(|it| it["status"] == "True")
}

/// Why an APIService is unavailable, once it has been found to be.
pub(crate) fn outage(object: &Value) -> Option<&str> {
    let failed = condition(object).filter(|it| it["status"] != "True")?;
    Some(failed["reason"].as_str().unwrap_or_default())
}

/// Returns whether an APIService already has this condition.
pub(crate) fn has_condition(object: &Value, verdict: &Availability) -> bool {
    let same = |it: &Value| {
        it["status"] == verdict.status()
            && it["reason"] == verdict.reason
            && it["message"] == *verdict.message
    };
    condition(object).is_some_and(same)
}

/// Sets an APIService's condition, with `now` as its transition time if the status changes.
pub(crate) fn set(object: &mut Value, verdict: &Availability, now: &str) {
    let before = condition(object).filter(|it| it["status"] == verdict.status());
    let since = before.map_or_else(|| now.into(), |it| it["lastTransitionTime"].clone());
    let updated = json!({
        "type": "Available",
        "status": verdict.status(),
        "lastTransitionTime": since,
        "reason": verdict.reason,
        "message": verdict.message,
    });
    if !object["status"].is_object() {
        object["status"] = json!({});
    }
    match object["status"]["conditions"].as_array_mut() {
        None => object["status"]["conditions"] = json!([updated]),
        Some(all) => match all.iter_mut().find(|it| it["type"] == "Available") {
            Some(found) => *found = updated,
            None => all.push(updated),
        },
    }
}
