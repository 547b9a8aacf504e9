//! Completes a Service's `ipFamilyPolicy` and `ipFamilies` from its ClusterIPs, its former state and the cluster's CIDRs.

use api::status::field::{Error, Path};
use api::unstructured::{items, map, text};
use serde_json::{Value, json};

use super::{Ranges, is_headless, needs_address};

const SINGLE: &str = "SingleStack";
const PREFER: &str = "PreferDualStack";
const REQUIRE: &str = "RequireDualStack";
const POLICY: &str = "ipFamilyPolicy";
/// The two lists that have an entry per family, and what errors call an entry and several of them.
const LISTS: [(&str, &str, &str); 2] = [
    ("clusterIPs", "cluster IP", "cluster IPs"),
    ("ipFamilies", "IP family", "IP families"),
];

/// Sets the families of a Service, given the stored one or null.
///
/// # Errors
/// The fields contradict each other, or need a family that the cluster lacks.
pub(super) fn complete(ranges: &Ranges, new: &mut Value, old: &Value) -> Result<(), Vec<Error>> {
    let (spec, before) = (&mut new["spec"], &old["spec"]);
    // A cluster that gains or loses a family does not change the Services that merely prefer both.
    let fields = ["type", POLICY, "clusterIPs", "ipFamilies"];
    let is_settled = spec[POLICY] == PREFER && fields.iter().all(|it| spec[it] == before[it]);
    if !needs_address(spec) || is_settled {
        return Ok(());
    }
    // Without IPs and without a selector, a Service is not bound to the cluster's families.
    let is_unbound = is_headless(spec) && map(&spec["selector"]).next().is_none();
    if spec[POLICY].is_null() {
        let default = if is_unbound { REQUIRE } else { SINGLE };
        spec[POLICY] = before[POLICY].as_str().unwrap_or(default).into();
    }
    ensure_none(api::validate::service_cluster_ips(new, old))?;
    let spec = &mut new["spec"];
    let mut errors = reconcile_policy(spec, before);
    let mut families: Vec<&'static str> = items(&spec["ipFamilies"])
        .iter()
        .map(|it| if it == "IPv6" { "IPv6" } else { "IPv4" })
        .collect();
    let ips = items(&spec["clusterIPs"]).iter().map(text).enumerate();
    for (at, ip) in ips.skip(families.len()).filter(|_| !is_headless(spec)) {
        let family = if ip.contains(':') { "IPv6" } else { "IPv4" };
        if ranges.of_family(family).is_some() {
            families.push(family);
        } else {
            let detail = format!("{family} is not configured on this cluster");
            let (path, all) = (Path::new("spec.clusterIPs"), spec["clusterIPs"].clone());
            errors.push(Error::invalid(&path.index(at), all, detail));
        }
    }
    ensure_none(errors)?;
    if !is_unbound {
        ensure_none(check_cluster(ranges, spec, &families))?;
    }
    if families.is_empty() {
        families.push(ranges.cidrs.first().map_or("IPv4", |cidr| cidr.family()));
    }
    if spec[POLICY] != SINGLE && families.len() == 1 && (is_unbound || ranges.cidrs.len() == 2) {
        families.push(if families[0] == "IPv4" {
            "IPv6"
        } else {
            "IPv4"
        });
    }
    spec["ipFamilies"] = json!(families);
    Ok(())
}

/// Makes the lists of a Service that turns single-stack follow its policy, and reports those that do not.
fn reconcile_policy(spec: &mut Value, before: &Value) -> Vec<Error> {
    let is_single = spec[POLICY] == SINGLE;
    let mut errors = Vec::new();
    for (field, one, several) in LISTS {
        if is_single
            && spec[field] == before[field]
            && let Some(Value::Array(entries)) = spec.get_mut(field)
        {
            entries.truncate(1);
        }
        let count = items(&spec[field]).len();
        if is_single && count == 2 {
            let detail =
                format!("must be '{REQUIRE}' or '{PREFER}' when multiple {several} are specified");
            errors.push(invalid_policy(spec, detail));
        } else if !is_single && count != 0 && count < items(&before[field]).len() {
            let detail = format!("must be '{SINGLE}' to release the secondary {one}");
            errors.push(invalid_policy(spec, detail));
        }
    }
    errors
}

fn check_cluster(ranges: &Ranges, spec: &Value, families: &[&str]) -> Vec<Error> {
    let mut errors = Vec::new();
    if spec[POLICY] == REQUIRE && ranges.cidrs.len() < 2 {
        let detail = "this cluster is not configured for dual-stack services";
        errors.push(invalid_policy(spec, detail));
    }
    let path = Path::new("spec.ipFamilies");
    for (at, family) in families.iter().enumerate() {
        if ranges.of_family(family).is_none() {
            let detail = "not configured on this cluster";
            errors.push(Error::invalid(&path.index(at), *family, detail));
        }
    }
    errors
}

fn invalid_policy(spec: &Value, detail: impl Into<String>) -> Error {
    let path = Path::new("spec.ipFamilyPolicy");
    Error::invalid(&path, spec[POLICY].clone(), detail)
}

fn ensure_none(errors: Vec<Error>) -> Result<(), Vec<Error>> {
    if errors.is_empty() {
        Ok(())
    } else {
        Err(errors)
    }
}
