//! Validation of pod status updates.

use std::collections::HashSet;
use std::net::IpAddr;

use serde_json::Value;

use super::annotations;
use crate::status::field::{Error, Path};
use crate::unstructured::{int, is_set, items, text};
use crate::validate::meta::invalid_each;
use crate::validate::shown::shown;
use crate::validate::{ip, name};

const STATUS: Path<'static> = Path::new("status");
/// The container status lists, each with its list in the spec.
const LISTS: [(&str, &str); 3] = [
    ("containerStatuses", "containers"),
    ("initContainerStatuses", "initContainers"),
    ("ephemeralContainerStatuses", "ephemeralContainers"),
];

/// Validates a pod status update.
pub(in crate::validate) fn update(new: &Value, old: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    annotations::changed(new, old, &mut errors);
    let (status, before, spec) = (&new["status"], &old["status"], &new["spec"]);
    conditions(&status["conditions"], &mut errors);
    nominated(text(&status["nominatedNodeName"]), old, &mut errors);
    if int(&status["observedGeneration"]) < 0 {
        let at = STATUS.child("observedGeneration");
        errors.push(Error::invalid(
            &at,
            int(&status["observedGeneration"]),
            "must be a non-negative integer",
        ));
    }
    let class = "qosClass";
    if text(&status[class]) != text(&before[class]) {
        let at = STATUS.child(class);
        errors.push(Error::invalid(
            &at,
            text(&status[class]),
            "field is immutable",
        ));
    }
    for (field, list) in LISTS {
        state_transitions(
            &status[field],
            &before[field],
            &old["spec"],
            list,
            &STATUS.child(field),
            &mut errors,
        );
    }
    claims(status, spec, &mut errors);
    of_pod(status, before, &mut errors);
    of_host(status, before, &mut errors);
    for (field, _) in LISTS {
        users(&status[field], spec, &STATUS.child(field), &mut errors);
    }
    for (field, list) in LISTS {
        devices(status, field, &spec[list], &mut errors);
    }
    errors
}

fn conditions(conditions: &Value, errors: &mut Vec<Error>) {
    let path = STATUS.child("conditions");
    for (at, condition) in items(conditions).iter().enumerate() {
        let path = path.index(at);
        let generation = int(&condition["observedGeneration"]);
        if generation < 0 {
            let at = path.child("observedGeneration");
            errors.push(Error::invalid(
                &at,
                generation,
                "must be a non-negative integer",
            ));
        }
        let kind = text(&condition["type"]);
        if !matches!(kind, "PodScheduled" | "Ready" | "Initialized") {
            errors.extend(invalid_each(
                name::qualified(kind),
                &path.child("Type"),
                kind,
            ));
        }
    }
}

/// Validates `nominatedNodeName`.
fn nominated(node: &str, old: &Value, errors: &mut Vec<Error>) {
    if node.is_empty() || node == text(&old["status"]["nominatedNodeName"]) {
        return;
    }
    let at = STATUS.child("nominatedNodeName");
    errors.extend(invalid_each(name::subdomain(node), &at, node));
    if !text(&old["spec"]["nodeName"]).is_empty() {
        let detail = "may not be set on pods that are already bound to a node";
        errors.push(Error::forbidden(&at, detail));
    }
}

/// Rejects a transition out of the terminated state, unless the restart policy allows it.
fn state_transitions(
    now: &Value,
    before: &Value,
    spec: &Value,
    list: &str,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    let all = items(&spec["initContainers"])
        .iter()
        .chain(items(&spec["containers"]));
    let mut rules = all.flat_map(|container| items(&container["restartPolicyRules"]));
    let is_ephemeral = list == "ephemeralContainers";
    if !is_ephemeral && rules.any(|rule| rule["action"] == "RestartAllContainers") {
        return;
    }
    for (at, was) in items(before).iter().enumerate() {
        let ended = &was["state"]["terminated"];
        let is_same =
            |now: &&Value| now["name"] == was["name"] && !is_set(&now["state"]["terminated"]);
        let count = items(now).iter().filter(is_same).count();
        if !is_set(ended) || count == 0 {
            continue;
        }
        let container = items(&spec[list])
            .iter()
            .find(|container| container["name"] == was["name"]);
        let may = !is_ephemeral
            && container.is_some_and(|it| restarts(it, spec, int(&ended["exitCode"])));
        if !may {
            let detail = "may not be transitioned to non-terminated state";
            let problem = Error::forbidden(&path.index(at).child("state"), detail);
            errors.extend(std::iter::repeat_n(
                problem,
                if is_ephemeral { count } else { 1 },
            ));
        }
    }
}

/// Whether a container is started again after it has ended with this code.
fn restarts(container: &Value, spec: &Value, code: i64) -> bool {
    let by = |policy: &Value| match text(policy) {
        "Always" => Some(true),
        "OnFailure" => Some(code != 0),
        "Never" => Some(false),
        _ => None,
    };
    let own = &container["restartPolicy"];
    let is_met = |rule: &&Value| {
        let codes = &rule["exitCodes"];
        let has = items(&codes["values"]).iter().any(|it| int(it) == code);
        match text(&codes["operator"]) {
            "In" => has,
            "NotIn" => !has,
            _ => false,
        }
    };
    if is_set(own) {
        let rule = items(&container["restartPolicyRules"]).iter().find(is_met);
        if rule.is_some_and(|rule| rule["action"] == "Restart") {
            return true;
        }
    }
    by(own)
        .or_else(|| by(&spec["restartPolicy"]))
        .unwrap_or(true)
}

/// Validates `resourceClaimStatuses`.
fn claims(status: &Value, spec: &Value, errors: &mut Vec<Error>) {
    let path = STATUS.child("resourceClaimStatuses");
    let mut names = HashSet::new();
    for (at, one) in items(&status["resourceClaimStatuses"]).iter().enumerate() {
        let path = path.index(at);
        let (name, at) = (text(&one["name"]), path.child("name"));
        if !items(&spec["resourceClaims"])
            .iter()
            .any(|claim| text(&claim["name"]) == name)
        {
            let detail = "must match the name of an entry in `spec.resourceClaims`";
            errors.push(Error::invalid(&at, name, detail));
        }
        if !names.insert(name) {
            errors.push(Error::duplicate(&at, name));
        }
        if let Some(claim) = one["resourceClaimName"].as_str() {
            errors.extend(invalid_each(
                name::subdomain(claim),
                &path.child("resourceClaimName"),
                claim,
            ));
        }
    }
    extended(&status["extendedResourceClaimStatus"], spec, errors);
}

/// Validates `extendedResourceClaimStatus`.
fn extended(status: &Value, spec: &Value, errors: &mut Vec<Error>) {
    if !is_set(status) {
        return;
    }
    let path = STATUS.child("extendedResourceClaimStatus");
    let list = path.child("requestMappings");
    let mappings = items(&status["requestMappings"]);
    if mappings.is_empty() {
        errors.push(Error::required(
            &list,
            "at least one request mapping is required",
        ));
    }
    for (at, one) in mappings.iter().enumerate() {
        let path_of = list.index(at);
        let fields = ["containerName", "resourceName", "requestName"];
        let [container, resource, request] = fields.map(|field| text(&one[field]));
        let mut lists = items(&spec["initContainers"])
            .iter()
            .chain(items(&spec["containers"]));
        let found = lists.rfind(|it| text(&it["name"]) == container);
        match found {
            Some(found) if is_set(&found["resources"]["requests"][resource]) => {}
            Some(_) => {
                let detail = "must match the extended resource name of an entry in spec.initContainers.resources.requests \
                              or spec.containers.resources.requests";
                errors.push(Error::invalid(&path_of.child(fields[1]), resource, detail));
            }
            None => {
                let detail = "must match the name of an entry in spec.initContainers.name or spec.containers.name";
                errors.push(Error::invalid(&path_of.child(fields[0]), container, detail));
            }
        }
        errors.extend(invalid_each(
            name::label(request),
            &path.child(fields[2]),
            request,
        ));
        if mappings[..at].contains(one) {
            errors.extend(
                fields.map(|field| Error::duplicate(&path_of.child(field), text(&one[field]))),
            );
        }
    }
    let (claim, at) = (
        text(&status["resourceClaimName"]),
        path.child("resourceClaimName"),
    );
    if claim.is_empty() {
        errors.push(Error::required(&at, ""));
    } else {
        errors.extend(invalid_each(name::subdomain(claim), &at, claim));
    }
}

/// Validates new addresses, and allows at most one per IP family.
fn addresses(field: &str, kind: &str, status: &Value, before: &Value, errors: &mut Vec<Error>) {
    let path = STATUS.child(field);
    let (all, known) = (items(&status[field]), items(&before[field]));
    for (at, one) in all.iter().enumerate() {
        if !known.iter().any(|it| it["ip"] == one["ip"]) {
            ip::ip(text(&one["ip"]), &path.index(at), errors);
        }
    }
    if all.len() < 2 {
        return;
    }
    let parsed: Vec<Option<IpAddr>> = all
        .iter()
        .map(|one| ip::ip(text(&one["ip"]), &path, &mut Vec::new()))
        .collect();
    if let Some(at) = parsed.iter().position(Option::is_none) {
        let detail = format!(
            "failed to check for dual stack with error:invalid IP[{at}]: {}",
            text(&all[at]["ip"])
        );
        errors.push(Error::internal(&path, detail));
    }
    let families: HashSet<bool> = parsed.iter().flatten().map(IpAddr::is_ipv4).collect();
    if families.len() < 2 || all.len() > 2 || parsed.contains(&None) {
        let detail = "may specify no more than one IP for each IP family";
        errors.push(Error::invalid_shown(
            &path,
            shown(kind, &status[field]),
            detail,
        ));
    }
}

fn of_pod(status: &Value, before: &Value, errors: &mut Vec<Error>) {
    addresses("podIPs", "PodIP", status, before, errors);
    let path = STATUS.child("podIPs");
    let (one, all) = (text(&status["podIP"]), items(&status["podIPs"]));
    if one.is_empty() != all.is_empty() {
        let detail = "podIP and podIPs must either both be set or both be unset";
        errors.push(Error::invalid_shown(
            &path,
            shown("PodIP", &status["podIPs"]),
            detail,
        ));
    } else if let [first, ..] = all
        && text(&first["ip"]) != one
    {
        let at = path.index(0);
        errors.push(Error::invalid(
            &at.child("ip"),
            text(&first["ip"]),
            "must be equal to `podIP`",
        ));
    }
}

fn of_host(status: &Value, before: &Value, errors: &mut Vec<Error>) {
    let first = &status["hostIPs"][0];
    if is_set(first) && text(&first["ip"]) != text(&status["hostIP"]) {
        let path = STATUS.child("hostIPs");
        let at = path.index(0);
        errors.push(Error::invalid(
            &at.child("ip"),
            text(&first["ip"]),
            "must be equal to `hostIP`",
        ));
    }
    addresses("hostIPs", "HostIP", status, before, errors);
}

/// Validates the `user` of container statuses.
fn users(statuses: &Value, spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    for (at, status) in items(statuses).iter().enumerate() {
        let user = &status["user"]["linux"];
        if !is_set(user) {
            continue;
        }
        let path = path.index(at);
        let path = path.child("user.linux");
        match spec["os"]["name"].as_str() {
            Some("windows") => {
                errors.push(Error::forbidden(&path, "cannot be set for a windows pod"))
            }
            None | Some("linux") => {
                let max = i64::from(u32::MAX);
                let uid = int(&user["uid"]);
                let problems = name::in_range(uid, 0, max).into_iter();
                errors
                    .extend(problems.map(|detail| Error::invalid(&path.child("uid"), uid, detail)));
                let mut group = |id: &Value, path: &Path<'_>| {
                    let problems = name::id(int(id)).into_iter();
                    errors.extend(problems.map(|detail| Error::invalid(path, int(id), detail)));
                };
                group(&user["gid"], &path.child("gid"));
                let at = path.child("supplementalGroups");
                for (index, id) in items(&user["supplementalGroups"]).iter().enumerate() {
                    group(id, &at.index(index));
                }
            }
            Some(_) => {}
        }
    }
}

/// Validates `allocatedResourcesStatus`.
fn devices(status: &Value, field: &str, containers: &Value, errors: &mut Vec<Error>) {
    let path = STATUS.child(field);
    for (at, one) in items(&status[field]).iter().enumerate() {
        let (list, path) = (items(&one["allocatedResourcesStatus"]), path.index(at));
        let path = path.child("allocatedResourcesStatus");
        if field == LISTS[2].0 {
            if !list.is_empty() {
                errors.push(Error::forbidden(
                    &path,
                    "must not be specified in container status",
                ));
            }
            continue;
        }
        let container = items(containers)
            .iter()
            .find(|container| container["name"] == one["name"]);
        for (at, resource) in list.iter().enumerate() {
            let path = path.index(at);
            if let Some(container) = container {
                let name = text(&resource["name"]);
                let problems =
                    is_given(name, container, &status["extendedResourceClaimStatus"]).err();
                errors.extend(
                    problems.map(|detail| Error::invalid(&path.child("name"), name, detail)),
                );
            }
            let list = path.child("resources");
            let mut ids = HashSet::new();
            for (at, device) in items(&resource["resources"]).iter().enumerate() {
                let path = list.index(at);
                let (health, known) =
                    (text(&device["health"]), ["Healthy", "Unhealthy", "Unknown"]);
                if !known.contains(&health) {
                    errors.push(Error::not_supported(&path.child("health"), health, known));
                }
                let id = text(&device["resourceID"]);
                if !ids.insert(id) {
                    errors.push(Error::duplicate(&path.child("resourceID"), id));
                }
            }
        }
    }
}

/// Whether the container requested this resource: `claim:CLAIM/REQUEST`, or a resource name.
fn is_given(name: &str, container: &Value, extended: &Value) -> Result<(), &'static str> {
    let resources = &container["resources"];
    let Some(given) = name.strip_prefix("claim:") else {
        let is_requested = is_set(&resources["requests"][name]);
        return is_requested
            .then_some(())
            .ok_or("must match one of the container's resource requests");
    };
    let (claim, request) = given.split_once('/').unwrap_or((given, ""));
    let is_requested = items(&resources["claims"]).iter().any(|one| {
        text(&one["name"]) == claim
            && text(&one["request"]) == request
            && (!request.is_empty() || !given.contains('/'))
    });
    let by_name = |one: &Value| {
        let requested = &resources["requests"][text(&one["resourceName"])];
        one["containerName"] == container["name"]
            && text(&one["requestName"]) == request
            && !crate::validate::amounts::amount(requested).is_zero()
    };
    let is_extended = !request.is_empty()
        && text(&extended["resourceClaimName"]) == claim
        && items(&extended["requestMappings"]).iter().any(by_name);
    (is_requested || is_extended).then_some(()).ok_or(
        "must match one of the container's resource claims as 'claim:<claimName>/<requestName>' when \
         container.resources.claims[*].request is set or 'claim:<claimName>' when it is empty",
    )
}
