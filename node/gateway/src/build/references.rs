//! Resolves references to Services and Secrets.

use std::sync::Arc;

use nginxcompat::Upstream;
use nginxcompat::permissions::{self, Refusal};
use reconcile::informer::Key;

use super::{Builder, key};
use crate::backend::{Backend, PortInfo, Transport};
use crate::backend_tls::BackendTls;
use crate::certificate::Certificate;
use crate::names;
use crate::objects::{Problem, entry_service};
use crate::rule::{BackendRef, Rule, ServicePort};
use crate::table::Action;

/// Each is an Event.
const MAX_REPORTED_ENDPOINTS: usize = 20;

/// The kind and namespace of the object that holds a reference.
type From<'a> = (&'a str, &'a str);

/// How a route wants to reach its backends. The Service and its BackendTLSPolicy add to it.
#[derive(Default)]
pub(super) struct Protocol<'a> {
    pub(super) is_http2: bool,
    /// It has no server name until the backend is known.
    pub(super) tls: Option<BackendTls>,
    pub(super) upstream: Option<&'a Upstream>,
}

impl Protocol<'_> {
    /// For a backend that speaks TLS with the client itself.
    pub(super) fn passthrough() -> Self {
        Self {
            tls: Some(BackendTls::default()),
            ..Self::default()
        }
    }

    pub(super) fn tls_to(&self, host: &str, is_external: bool) -> Option<BackendTls> {
        let (mut tls, wanted) = (
            self.tls.clone()?,
            self.upstream.and_then(|it| it.tls.as_ref()),
        );
        if tls.server_name.is_empty() {
            wanted
                .and_then(|it| it.name.as_deref())
                .unwrap_or(host)
                .clone_into(&mut tls.server_name);
            tls.sends_name |= wanted.and_then(|it| it.sends_name).unwrap_or(is_external);
        }
        Some(tls)
    }
}

impl Builder<'_> {
    /// Resolves a rule's backends. `problems` gets the invalid ones.
    pub(super) fn action(
        &mut self,
        from: From<'_>,
        rule: &Arc<Rule>,
        protocol: &Protocol<'_>,
        problems: &mut Vec<Problem>,
    ) -> Action {
        let backends = rule.backends.iter().map(|reference| {
            let resolved = self.backend(from, reference, protocol);
            resolved.map_err(|problem| problems.push(problem)).ok()
        });
        Action {
            backends: backends.collect(),
            rule: rule.clone(),
            is_refused: false,
            policy: None,
        }
    }

    pub(super) fn backend(
        &mut self,
        from: From<'_>,
        reference: &BackendRef,
        protocol: &Protocol<'_>,
    ) -> Result<Arc<Backend>, Problem> {
        let Some(service) = &reference.service else {
            return Err(Problem::new(
                "InvalidKind",
                "Only Services are supported as backends",
            ));
        };
        self.check_grant(from, "Service", service)?;
        self.service_backend(from, service, &reference.port, protocol)
    }

    pub(super) fn service_backend(
        &mut self,
        from: From<'_>,
        service: &Key,
        wanted: &ServicePort,
        protocol: &Protocol<'_>,
    ) -> Result<Arc<Backend>, Problem> {
        let info = self.snapshot.services.get(service);
        let info = info.ok_or_else(|| not_found(format!("Service {service} does not exist")))?;
        if let Some(key) = &info.protection {
            let message = format!(
                "Service {service} gets no requests, since its annotation {key} restricts access and is not supported: protect the Ingress instead, and remove it"
            );
            return Err(Problem::closing("RefNotPermitted", message));
        }
        let port = info
            .port(wanted)
            .ok_or_else(|| not_found(format!("Service {service} has no such TCP port")))?;
        let protocol = self.service_protocol(service, &port, protocol)?;
        if let Some(name) = &info.external_name {
            return self.external_name_backend(from, (name, port.target), &protocol);
        }
        let tls = protocol.tls.as_ref().and_then(|_| {
            protocol.tls_to(
                &format!("{}.{}.svc", service.name, service.namespace),
                false,
            )
        });
        // The Service of an entry point leads back to the gateway, like some external names.
        let mut entries = self.snapshot.entry_services.keys();
        let is_external = service.namespace == entry_service::NAMESPACE
            && entries.any(|it| entry_service::name(it) == service.name);
        let (is_http2, transport) = (protocol.is_http2, Transport { tls, is_external });
        let foreign = self.snapshot.foreign_endpoints.get(service);
        let left_out = foreign.into_iter().flatten().map(|it| Refusal::Endpoint {
            service: service.to_string(),
            address: *it,
        });
        self.unlisted.extend(left_out.take(MAX_REPORTED_ENDPOINTS));
        // The cluster IP also leads to the endpoints that are left out.
        let uses_cluster_ip =
            foreign.is_none() && protocol.upstream.is_some_and(|it| it.uses_cluster_ip);
        let cluster_ip = info
            .cluster_ips
            .first()
            .copied()
            .filter(|_| uses_cluster_ip);
        Ok(match cluster_ip.zip(u16::try_from(port.number).ok()) {
            Some((ip, port)) => {
                self.backends
                    .at((&ip.to_string(), port), &[ip], is_http2, transport)
            }
            None => self.backends.get(service, &port.name, is_http2, transport),
        })
    }

    pub(super) fn external_backend(
        &mut self,
        (host, port): (&str, u16),
        is_http2: bool,
        tls: Option<BackendTls>,
    ) -> Result<Arc<Backend>, Problem> {
        let addresses = host
            .trim_end_matches('.')
            .parse()
            .ok()
            .map(|it| vec![it])
            .or_else(|| {
                self.outcome.names.insert(host.to_owned());
                self.snapshot.addresses.get(host).cloned()
            });
        let permitted = names::permitted(addresses.as_deref().unwrap_or_default());
        match addresses {
            Some(all) if all.is_empty() => {
                Err(not_found(format!("The name {host} does not resolve")))
            }
            Some(_) if permitted.is_empty() => Err(Problem::new(
                "RefNotPermitted",
                format!("{host} is a loopback, link-local or multicast address"),
            )),
            _ => Ok(self.backends.at(
                (host, port),
                &permitted,
                is_http2,
                Transport {
                    tls,
                    is_external: true,
                },
            )),
        }
    }

    /// The Service that a pod would reach by a name. The node's own resolver does not know it.
    pub(super) fn service_named(&self, host: &str) -> Option<Key> {
        let services = &self.snapshot.services;
        let exists = |namespace: &str, name: &str| services.contains_key(&key(namespace, name));
        permissions::service_named(host, exists).map(|(namespace, name)| key(namespace, name))
    }

    pub(super) fn certificate(&self, from: From<'_>, secret: &Key) -> Result<Certificate, Problem> {
        self.check_grant(from, "Secret", secret)?;
        let data = self
            .snapshot
            .secrets
            .get(secret)
            .filter(|it| it.has_tls_type || from.0 == "Ingress");
        let message = match data.map(|it| &it.certificate) {
            Some(Some(Ok(certificate))) => return Ok(certificate.clone()),
            Some(Some(Err(cause))) => format!("Secret {secret} is invalid: {cause}"),
            Some(None) => format!("Secret {secret} has no tls.crt"),
            None => format!("Secret {secret} of type kubernetes.io/tls does not exist"),
        };
        Err(Problem::new("InvalidCertificateRef", message))
    }

    fn service_protocol<'p>(
        &self,
        service: &Key,
        port: &PortInfo,
        wanted: &Protocol<'p>,
    ) -> Result<Protocol<'p>, Problem> {
        let identity = wanted.tls.as_ref().and_then(|it| it.identity.clone());
        let tls = self
            .policy_tls(service, &port.name)?
            .map(|it| BackendTls { identity, ..it });
        let tls = tls.or_else(|| wanted.tls.clone());
        if tls.is_none() && matches!(&*port.app_protocol, "https" | "HTTPS" | "kubernetes.io/wss") {
            let message = format!(
                "Service {service} requires TLS: add a BackendTLSPolicy, or an Ingress's backend-protocol annotation"
            );
            return Err(Problem::new("UnsupportedProtocol", message));
        }
        let is_http2 =
            wanted.is_http2 || matches!(&*port.app_protocol, "kubernetes.io/h2c" | "grpc");
        Ok(Protocol {
            is_http2,
            tls,
            upstream: wanted.upstream,
        })
    }

    fn external_name_backend(
        &mut self,
        from: From<'_>,
        (name, port): (&str, u16),
        protocol: &Protocol<'_>,
    ) -> Result<Arc<Backend>, Problem> {
        if self.snapshot.settings.permissions.rejects_external_names {
            return Err(Problem::from(&Refusal::ExternalName));
        }
        self.check_backend_host(from.1, name)?;
        let Some(service) = self.service_named(name) else {
            return self.external_backend(
                (name, port),
                protocol.is_http2,
                protocol.tls_to(name, true),
            );
        };
        if from.0 != "Ingress" {
            self.check_grant(from, "Service", &service)?;
        }
        if self
            .snapshot
            .services
            .get(&service)
            .is_some_and(|it| it.external_name.is_some())
        {
            return Err(not_found(format!(
                "The ExternalName {name} leads to another ExternalName"
            )));
        }
        self.service_backend(from, &service, &ServicePort::Number(port.into()), protocol)
    }

    pub(super) fn check_backend_host(
        &mut self,
        namespace: &str,
        host: &str,
    ) -> Result<(), Problem> {
        let is_own = self
            .service_named(host)
            .is_some_and(|it| it.namespace == namespace);
        let permissions = &self.snapshot.settings.permissions;
        permissions.check_backend_host(host, is_own).map_err(|it| {
            self.unlisted.insert(it.clone());
            Problem::from(&it)
        })
    }

    /// Records the unlisted hosts and endpoints of the object that was just added. Returns the problems of the
    /// endpoints, which no reference has reported because their Service still resolves.
    pub(super) fn finish_backends(&mut self, kind: &'static str, key: &Key) -> Vec<Problem> {
        let mut problems = Vec::new();
        for refusal in std::mem::take(&mut self.unlisted) {
            if matches!(refusal, Refusal::Endpoint { .. }) {
                problems.push(Problem::from(&refusal));
            }
            self.outcome.refusals.insert((kind, key.clone(), refusal));
        }
        problems
    }

    fn check_grant(&self, from: From<'_>, kind: &str, target: &Key) -> Result<(), Problem> {
        let mut grants = self
            .snapshot
            .grants
            .iter()
            .filter(|it| it.0.namespace == target.namespace);
        match from.1 == target.namespace || grants.any(|it| it.1.spec.allows(from, (kind, target)))
        {
            true => Ok(()),
            false => Err(Problem::new(
                "RefNotPermitted",
                format!("No ReferenceGrant allows the use of {kind} {target}"),
            )),
        }
    }
}

fn not_found(message: String) -> Problem {
    Problem::new("BackendNotFound", message)
}
