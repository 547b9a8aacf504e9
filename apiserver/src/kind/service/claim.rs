//! Allocates a Service's IP families, ClusterIPs and node ports for a write, and commits or rolls back the allocation.

use std::net::IpAddr;

use api::status::field::{Error, Path};
use api::validate::tree::{items, text};
use serde_json::{Value, json};

use super::ports::PortRequest;
use super::{
    addresses, held, held_ports, is_headless, is_service, needs_address, needs_health_check,
    needs_ports, ports,
};
use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::object;
use crate::request_context::RequestContext;

/// The allocations made for a write, and those to release after it.
#[derive(Debug, Default)]
pub struct Claims {
    taken: (Vec<String>, Vec<u16>),
    freed: (Vec<String>, Vec<u16>),
}

impl Claims {
    /// Releases what the Service no longer uses, after the write has succeeded.
    pub async fn settle(self, cache: &Cache, ctx: &RequestContext) {
        give_back(cache, ctx, self.freed).await;
    }

    /// Releases the new allocations after the write has failed.
    pub async fn undo(self, cache: &Cache, ctx: &RequestContext) {
        give_back(cache, ctx, self.taken).await;
    }
}

async fn give_back(cache: &Cache, ctx: &RequestContext, (ips, numbers): (Vec<String>, Vec<u16>)) {
    for ip in ips {
        addresses::give_back(cache, ctx, &ip).await;
    }
    if !numbers.is_empty() {
        ports::give_back(cache, ctx, &numbers).await;
    }
}

/// Releases the ClusterIPs and node ports of a deleted Service.
pub async fn release(cache: &Cache, ctx: &RequestContext, service: &Value) {
    if is_service(&ctx.endpoint) {
        let spec = &service["spec"];
        let all = (held(spec).map(str::to_owned).collect(), held_ports(spec));
        give_back(cache, ctx, all).await;
    }
}

/// Allocates the ClusterIPs and node ports that a Service lacks. Does nothing for other kinds.
///
/// # Errors
/// A requested value is already allocated or out of range, or the store cannot be written. Nothing stays allocated
/// then.
pub async fn claim(
    cache: &Cache,
    ctx: &RequestContext,
    old: Option<&Value>,
    new: &mut Value,
) -> Result<Claims> {
    if !is_service(&ctx.endpoint) || !matches!(&*ctx.info.subresource, "") {
        return Ok(Claims::default());
    }
    let before = old.map_or(&Value::Null, |old| &old["spec"]);
    let mut claims = Claims::default();
    let done = match claim_addresses(cache, ctx, before, new, &mut claims).await {
        Ok(()) => claim_ports(cache, ctx, before, new, &mut claims).await,
        failed => failed,
    };
    if let Err(status) = done {
        claims.undo(cache, ctx).await;
        return Err(status);
    }
    let now = &new["spec"];
    let ips: Vec<&str> = held(now).collect();
    claims.freed.0 = held(before)
        .filter(|ip| !ips.contains(ip))
        .map(str::to_owned)
        .collect();
    let numbers = held_ports(now);
    claims.freed.1 = held_ports(before);
    claims.freed.1.retain(|port| !numbers.contains(port));
    Ok(claims)
}

fn refuse(new: &Value, error: Error) -> Status {
    Status::invalid("", "Service", object::name(new), &[error])
}

async fn claim_addresses(
    cache: &Cache,
    ctx: &RequestContext,
    before: &Value,
    new: &mut Value,
    claims: &mut Claims,
) -> Result<()> {
    if !needs_address(&new["spec"]) {
        return Ok(());
    }
    let families = families(ctx, &new["spec"]).map_err(|error| refuse(new, error))?;
    let spec = &mut new["spec"];
    let policy = match text(&spec["ipFamilyPolicy"]) {
        "" if families.len() > 1 => "RequireDualStack",
        "" => "SingleStack",
        given => given,
    };
    spec["ipFamilyPolicy"] = policy.to_owned().into();
    spec["ipFamilies"] = json!(families);
    if is_headless(spec) {
        spec["clusterIPs"] = json!(["None"]);
        return Ok(());
    }
    let mut wanted: Vec<String> = items(&spec["clusterIPs"])
        .iter()
        .map(|ip| text(ip).to_owned())
        .collect();
    if wanted.is_empty() && !text(&spec["clusterIP"]).is_empty() {
        wanted.push(text(&spec["clusterIP"]).to_owned());
    }
    wanted.truncate(families.len());
    let known: Vec<&str> = held(before).collect();
    let of = (
        object::namespace(new).to_owned(),
        object::name(new).to_owned(),
    );
    let of = (&*of.0, &*of.1);
    let path = Path::new("spec.clusterIPs");
    for (at, family) in families.iter().enumerate() {
        let Some(cidr) = ctx.shared.ranges.of_family(family) else {
            continue;
        };
        let asked = wanted.get(at).filter(|ip| !ip.is_empty()).cloned();
        let ip = match asked {
            Some(ip) if known.contains(&&*ip) => ip,
            Some(ip) => {
                let failed = |why: String| {
                    let detail = format!("failed to allocate IP {ip}: {why}");
                    refuse(new, Error::invalid(&path, json!([ip]), detail))
                };
                let address: IpAddr = ip.parse().map_err(|_| failed("invalid IP".to_owned()))?;
                if !cidr.holds(address) {
                    let why = format!(
                        "the provided IP ({ip}) is not in the valid range. The range of valid IPs is {cidr}"
                    );
                    return Err(failed(why));
                }
                if !addresses::take(cache, ctx, address, of).await? {
                    return Err(failed("provided IP is already allocated".to_owned()));
                }
                claims.taken.0.push(ip.clone());
                ip
            }
            None => {
                let found = addresses::take_any(cache, ctx, cidr, of).await?;
                let Some(ip) = found else {
                    let detail = "failed to allocate a serviceIP: range is full";
                    return Err(Status::internal(detail));
                };
                claims.taken.0.push(ip.to_string());
                ip.to_string()
            }
        };
        match wanted.get_mut(at) {
            Some(place) => *place = ip,
            None => wanted.push(ip),
        }
    }
    let spec = &mut new["spec"];
    spec["clusterIP"] = wanted.first().cloned().unwrap_or_default().into();
    spec["clusterIPs"] = json!(wanted);
    Ok(())
}

/// The families that a service gets addresses of.
fn families(ctx: &RequestContext, spec: &Value) -> std::result::Result<Vec<String>, Error> {
    let ranges = &ctx.shared.ranges;
    let policy = text(&spec["ipFamilyPolicy"]);
    let mut families: Vec<String> = items(&spec["ipFamilies"])
        .iter()
        .map(|it| text(it).to_owned())
        .collect();
    let is_open = is_headless(spec)
        && spec["selector"]
            .as_object()
            .is_none_or(serde_json::Map::is_empty);
    if !is_open {
        let path = Path::new("spec.ipFamilies");
        for (at, family) in families.iter().enumerate() {
            if ranges.of_family(family).is_none() {
                let detail = "not configured on this cluster";
                return Err(Error::invalid(&path.index(at), &**family, detail));
            }
        }
        if policy == "RequireDualStack" && ranges.cidrs.len() < 2 {
            let detail = "this cluster is not configured for dual-stack services";
            return Err(Error::invalid(
                &Path::new("spec.ipFamilyPolicy"),
                policy,
                detail,
            ));
        }
    }
    if families.is_empty() {
        // What was asked for by its address is of that family.
        let first = held(spec).next().or_else(|| spec["clusterIP"].as_str());
        let first = first.and_then(|ip| ip.parse::<IpAddr>().ok());
        families.push(match first {
            Some(ip) if ip.is_ipv4() => "IPv4".to_owned(),
            Some(_) => "IPv6".to_owned(),
            None => ranges
                .cidrs
                .first()
                .map_or("IPv4", |cidr| cidr.family())
                .to_owned(),
        });
    }
    let wants_both = match policy {
        "RequireDualStack" => true,
        "PreferDualStack" => ranges.cidrs.len() > 1 || is_open,
        "" => is_open,
        _ => items(&spec["clusterIPs"]).len() > 1,
    };
    if wants_both && families.len() == 1 {
        let other = if families[0] == "IPv4" {
            "IPv6"
        } else {
            "IPv4"
        };
        families.push(other.to_owned());
    }
    if policy == "SingleStack" {
        families.truncate(1);
    }
    Ok(families)
}

async fn claim_ports(
    cache: &Cache,
    ctx: &RequestContext,
    before: &Value,
    new: &mut Value,
    claims: &mut Claims,
) -> Result<()> {
    let known = held_ports(before);
    let (mut wishes, mut places) = (Vec::new(), Vec::new());
    if needs_ports(&new["spec"]) {
        let mut by_port: Vec<(i64, i64, usize)> = Vec::new();
        for (at, port) in items(&new["spec"]["ports"]).iter().enumerate() {
            let number = port["nodePort"].as_i64().unwrap_or(0);
            let asked = u16::try_from(number).unwrap_or(0);
            let twin = by_port.iter().find(|(own, asked, _)| {
                *own == port["port"].as_i64().unwrap_or(0)
                    && (*asked == number || number == 0 || *asked == 0)
            });
            if number != 0 && (known.contains(&asked) || wishes.contains(&PortRequest::This(asked)))
            {
                continue;
            }
            match twin {
                // Both protocols of a port get the same one.
                Some((_, _, place)) => places.push((at, *place)),
                None => {
                    by_port.push((port["port"].as_i64().unwrap_or(0), number, wishes.len()));
                    places.push((at, wishes.len()));
                    wishes.push(if number == 0 {
                        PortRequest::Any
                    } else {
                        PortRequest::This(asked)
                    });
                }
            }
        }
    }
    let check = new["spec"]["healthCheckNodePort"]
        .as_u64()
        .and_then(|it| u16::try_from(it).ok());
    let needs_check =
        needs_health_check(&new["spec"]) && !check.is_some_and(|port| known.contains(&port));
    if needs_check {
        wishes.push(
            check
                .filter(|port| *port != 0)
                .map_or(PortRequest::Any, PortRequest::This),
        );
    }
    if wishes.is_empty() {
        return Ok(());
    }
    let ports = Path::new("spec.ports");
    let given = match ports::take(cache, ctx, &wishes).await? {
        Ok(given) => given,
        Err((at, why)) => {
            let place = places
                .iter()
                .find(|(_, wish)| *wish == at)
                .map(|(port, _)| *port);
            let number = match wishes[at] {
                PortRequest::This(port) => port,
                PortRequest::Any => 0,
            };
            let error = match place {
                Some(port) => Error::invalid(
                    &ports.index(port).child("nodePort"),
                    number,
                    why.to_string(),
                ),
                None => Error::invalid(
                    &Path::new("spec.healthCheckNodePort"),
                    number,
                    why.to_string(),
                ),
            };
            return Err(refuse(new, error));
        }
    };
    claims.taken.1.clone_from(&given);
    for (port, wish) in places {
        new["spec"]["ports"][port]["nodePort"] = given[wish].into();
    }
    if needs_check && let Some(port) = given.last() {
        new["spec"]["healthCheckNodePort"] = (*port).into();
    }
    Ok(())
}
