//! Reserves the ClusterIPs and node ports that a Service lacks, and releases those that it no longer uses.

use std::net::IpAddr;

use api::status::Reason;
use api::status::field::{Error, Path};
use api::unstructured::{items, text};
use serde_json::{Value, json};

use super::node_ports::{self, Need};
use super::ports::{PortError, PortRequest};
use super::{addresses, families, held, held_ports, is_headless, needs_address, ports, prepare};
use crate::fault::{Result, Status};
use crate::kind::strategy::Loopback;
use crate::object;

/// Completes a Service, given the stored one or null. Returns a Service that holds just what was reserved.
pub(super) async fn reserve(io: Loopback<'_>, new: &mut Value, old: &Value) -> Result<Value> {
    if old.is_null() {
        prepare::prepare_create(new);
    } else {
        prepare::keep_allocated(new, old);
    }
    if !needs_address(&new["spec"]) {
        prepare::remove(&mut new["spec"], "internalTrafficPolicy");
    }
    families::complete(&io.ctx.shared.ranges, new, old).map_err(|errors| invalid(new, &errors))?;
    let mut ips = Vec::new();
    let node_ports = match reserve_ips(io, new, &old["spec"], &mut ips).await {
        Ok(()) => reserve_node_ports(io, new, &old["spec"]).await,
        Err(status) => Err(status),
    };
    let numbers = node_ports.iter().flatten();
    let ports: Vec<Value> = numbers.map(|it| json!({"nodePort": it})).collect();
    let reserved = json!({"spec": {"clusterIPs": ips, "ports": ports}});
    if let Err(status) = node_ports {
        release(io, &reserved, &Value::Null).await;
        return Err(status);
    }
    Ok(reserved)
}

/// Releases the ClusterIPs and node ports that `service` holds and `except` does not.
pub(super) async fn release(io: Loopback<'_>, service: &Value, except: &Value) {
    let (spec, kept) = (&service["spec"], &except["spec"]);
    let ips: Vec<&str> = held(spec).collect();
    for ip in ips {
        if held(kept).all(|it| it != ip) {
            addresses::deallocate(io, ip).await;
        }
    }
    let (mut numbers, kept) = (held_ports(spec), held_ports(kept));
    numbers.retain(|number| !kept.contains(number));
    if !numbers.is_empty() {
        ports::deallocate(io.cache, io.ctx, &numbers).await;
    }
}

/// Reserves an IP for each family that the Service had none of. Validation rejects changes of the others.
async fn reserve_ips(
    io: Loopback<'_>,
    new: &mut Value,
    before: &Value,
    reserved: &mut Vec<String>,
) -> Result<()> {
    let spec = &new["spec"];
    let (families, stored) = (items(&spec["ipFamilies"]), items(&before["clusterIPs"]));
    if !needs_address(spec)
        || is_headless(spec)
        || is_headless(before)
        || families.len() <= stored.len()
    {
        return Ok(());
    }
    let mut ips = items(&spec["clusterIPs"]).to_vec();
    ips.resize(ips.len().max(families.len()), "".into());
    // A dry run leaves a malformed name to the validation of the Service.
    let name = if io.ctx.query.is_dry_run() {
        "dry-run"
    } else {
        object::name(new)
    };
    let owner = (object::namespace(new), name);
    for at in stored.len()..families.len() {
        let Some(cidr) = io.ctx.shared.ranges.of_family(text(&families[at])) else {
            continue;
        };
        let (requested, ranges) = (text(&ips[at]), addresses::ranges(io, cidr));
        let unavailable = |why: &str| {
            let detail = format!("failed to allocate IP {requested}")
                .trim_end()
                .to_owned();
            let path = Path::new("spec.clusterIPs");
            invalid(
                new,
                &[Error::invalid(
                    &path,
                    ips.clone(),
                    format!("{detail}: {why}"),
                )],
            )
        };
        let explain = |status: Status| match status.reason {
            Reason::Invalid => unavailable(&status.message),
            _ => status,
        };
        let ip = if requested.is_empty() {
            let taken = addresses::take_first_free(io, &ranges, owner).await;
            taken.map_err(explain)?.ok_or_else(|| {
                let name = object::name(new);
                Status::internal(format!(
                    "failed to allocate a serviceIP for Service {name:?}: range is full"
                ))
            })?
        } else {
            let ip = requested.parse::<IpAddr>().ok();
            let Some(ip) = ip.filter(|ip| ranges.iter().any(|it| it.is_allocatable(*ip))) else {
                return Err(unavailable(
                    "the provided network does not match the current range",
                ));
            };
            if !addresses::take(io, ip, owner).await.map_err(explain)? {
                return Err(unavailable("provided IP is already allocated"));
            }
            ip
        };
        reserved.push(ip.to_string());
        ips[at] = ip.to_string().into();
    }
    new["spec"]["clusterIP"] = ips[0].clone();
    new["spec"]["clusterIPs"] = ips.into();
    Ok(())
}

/// Reserves node ports, all or none.
async fn reserve_node_ports(io: Loopback<'_>, new: &mut Value, before: &Value) -> Result<Vec<u16>> {
    let needs = node_ports::needs(&new["spec"], before);
    if needs.is_empty() {
        return Ok(Vec::new());
    }
    let request = |need: &Need| match need.number {
        0 => PortRequest::Any,
        // A number that is no port is outside every range, as 0 is.
        number => PortRequest::This(u16::try_from(number).unwrap_or(0)),
    };
    let requests: Vec<PortRequest> = needs.iter().map(request).collect();
    let taken = ports::take(io.cache, io.ctx, &requests).await?;
    let numbers = taken.map_err(|(at, why)| unavailable_port(new, &needs[at], &why))?;
    for (need, number) in needs.iter().zip(&numbers) {
        for at in &need.ports {
            new["spec"]["ports"][*at]["nodePort"] = (*number).into();
        }
        if need.ports.is_empty() {
            new["spec"]["healthCheckNodePort"] = (*number).into();
        }
    }
    Ok(numbers)
}

fn unavailable_port(service: &Value, need: &Need, why: &PortError) -> Status {
    match (need.ports.first(), need.number) {
        (Some(_), 0) => Status::internal(format!("failed to allocate a nodePort: {why}")),
        (Some(at), number) => {
            let ports = Path::new("spec.ports");
            let error =
                Error::invalid(&ports.index(*at).child("nodePort"), number, why.to_string());
            invalid(service, &[error])
        }
        (None, 0) => Status::internal(format!(
            "failed to allocate a HealthCheck NodePort 0: {why}"
        )),
        (None, number) => Status::internal(format!(
            "failed to allocate requested HealthCheck NodePort {number}: {why}"
        )),
    }
}

fn invalid(service: &Value, errors: &[Error]) -> Status {
    Status::invalid("", "Service", object::name(service), errors)
}
