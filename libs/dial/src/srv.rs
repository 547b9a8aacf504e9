//! DNS SRV discovery (RFC 2782) under etcd's service names: `_etcd-client._tcp` and `_etcd-client-ssl._tcp` for clients,
//! and the `_etcd-server…` equivalents for peers.

use hickory_resolver::TokioResolver;
use hickory_resolver::proto::rr::RData;

use crate::Error;

/// The target of an SRV record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Server {
    /// `http` or `https`, by the record's name.
    pub scheme: &'static str,
    /// The host, without the dot at its end.
    pub host: String,
    /// The port.
    pub port: u16,
    /// Lower priorities are tried first.
    pub priority: u16,
    /// The relative weight among records of equal priority.
    pub weight: u16,
}

impl Server {
    /// The URL of it.
    #[must_use]
    pub fn url(&self) -> String {
        match self.host.contains(':') {
            true => format!("{}://[{}]:{}", self.scheme, self.host, self.port),
            false => format!("{}://{}:{}", self.scheme, self.host, self.port),
        }
    }
}

/// The name of the service of `scheme`: `etcd-client-ssl-<suffix>` for `https`.
#[must_use]
pub fn service(base: &str, suffix: &str, scheme: &str) -> String {
    let ssl = if scheme == "https" { "-ssl" } else { "" };
    match suffix {
        "" => format!("{base}{ssl}"),
        suffix => format!("{base}{ssl}-{suffix}"),
    }
}

/// Looks up a domain's client endpoints, those with TLS first.
///
/// # Errors
/// There are records of neither kind.
pub async fn clients(domain: &str, suffix: &str) -> Result<Vec<Server>, Error> {
    let secure = of("https", &service("etcd-client", suffix, "https"), domain).await;
    let plain = of("http", &service("etcd-client", suffix, "http"), domain).await;
    match (secure, plain) {
        (Err(secure), Err(plain)) => Err(Error::BothSrv(Box::new(secure), Box::new(plain))),
        (secure, plain) => Ok([secure.unwrap_or_default(), plain.unwrap_or_default()].concat()),
    }
}

/// Looks up one service's records, sorted by priority.
///
/// # Errors
/// The lookup failed or found no records.
pub async fn of(scheme: &'static str, service: &str, domain: &str) -> Result<Vec<Server>, Error> {
    let name = format!("_{service}._tcp.{}", domain.trim_end_matches('.'));
    let failed = |error: &dyn std::fmt::Display| Error::Srv(name.clone(), error.to_string());
    let resolver = TokioResolver::builder_tokio().map_err(|error| failed(&error))?;
    let resolver = resolver.build().map_err(|error| failed(&error))?;
    // The trailing dot disables the resolver's search domains.
    let found = resolver.srv_lookup(format!("{name}.")).await;
    let found = found.map_err(|error| match error.is_no_records_found() {
        true => failed(&"no such host"),
        false => failed(&error),
    })?;
    let mut servers: Vec<Server> = found
        .answers()
        .iter()
        .filter_map(|record| match &record.data {
            RData::SRV(srv) => Some(srv),
            _ => None,
        })
        .map(|record| Server {
            scheme,
            host: record.target.to_utf8().trim_end_matches('.').to_owned(),
            port: record.port,
            priority: record.priority,
            weight: record.weight,
        })
        .collect();
    servers.sort_by_key(|server| server.priority);
    Ok(servers)
}
