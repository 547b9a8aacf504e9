//! The section `networking` of a cluster file.

use nftables::Prefix;

use super::flags::{Flags, Role};
use super::warnings::Warnings;
use super::{components, resources};
use crate::host::machine::overlap;
use crate::local_cluster::network::IpFamily;
use crate::local_cluster::plan::Plan;
use crate::state::document::item::Item;
use crate::state::document::problem::Result;
use crate::state::settings::service_cidr::ServiceCidr;

const FIELDS: &str = "ipFamily apiServerAddress apiServerPort podSubnet serviceSubnet disableDefaultCNI \
     kubeProxyMode dnsSearch nodeSubnet wireguard routeServices";

pub(super) fn read(
    section: &Item,
    plan: &mut Plan,
    flags: &mut Flags,
    warnings: &mut Warnings,
) -> Result<()> {
    section.check_fields(FIELDS)?;
    plan.ip_family = match section.read("ipFamily", |it| it.one_of("ipv4 ipv6 dual"))? {
        Some("ipv6") => IpFamily::Ipv6,
        Some("dual") => IpFamily::Dual,
        _ => IpFamily::Ipv4,
    };
    plan.api_port = section
        .read("apiServerPort", resources::host_port)?
        .filter(|it| *it != 0);
    plan.subnet = section.read("nodeSubnet", Item::parse)?;
    plan.has_wireguard = section.is_on("wireguard")?;
    plan.routes_services = section.is_on("routeServices")?;
    if let Some(field) = section.get("apiServerAddress") {
        plan.api_address = Some(field.parse()?);
        flags.add(Role::Pintle, "tls-san", field.text()?, field);
    }
    if section.is_on("disableDefaultCNI")? {
        flags.add(
            Role::Pintle,
            "disable",
            "pod-network",
            section.require("disableDefaultCNI")?,
        );
    }
    if let Some(field) = section.get("kubeProxyMode") {
        components::proxy_mode(field, flags, warnings)?;
    }
    if let Some(field) = section.get("dnsSearch") {
        warnings.ignore(field, "the nodes have the host's search domains")?;
    }
    if let Some(field) = section.get("podSubnet") {
        let pods = set_ranges(field, "cluster-cidr", plan.ip_family, flags)?;
        avoid_pods(&pods, field, flags);
    }
    if let Some(field) = section.get("serviceSubnet") {
        set_ranges(field, "service-cidr", plan.ip_family, flags)?;
    }
    Ok(())
}

fn set_ranges(
    field: &Item,
    flag: &str,
    family: IpFamily,
    flags: &mut Flags,
) -> Result<Vec<Prefix>> {
    let ranges: Vec<Prefix> = field.parse_with(|text| {
        text.split(',')
            .map(|it| it.trim().parse::<Prefix>())
            .collect()
    })?;
    let given = match ranges[..] {
        [only] if only.is_ipv6() => IpFamily::Ipv6,
        [_] => IpFamily::Ipv4,
        _ => IpFamily::Dual,
    };
    if given != family {
        return Err(field.mistake(format_args!(
            "this needs ipFamily {}, but that is {}",
            given.name(),
            family.name()
        )));
    }
    flags.set(Role::Pintle, flag, &field.text()?.replace(' ', ""), field);
    Ok(ranges)
}

/// kind's default range for Services is narrower than Pintle's, and projects put their pods next to it.
fn avoid_pods(pods: &[Prefix], field: &Item, flags: &mut Flags) {
    let usual = ServiceCidr::default().0.primary;
    if pods.iter().any(|it| overlap(*it, usual)) {
        let narrow = |range: &Prefix| {
            if range.is_ipv6() {
                "fd00:10:96::/112"
            } else {
                "10.96.0.0/16"
            }
        };
        let ranges: Vec<&str> = pods.iter().map(narrow).collect();
        flags.set(Role::Pintle, "service-cidr", &ranges.join(","), field);
    }
}
