//! Resolves the Secrets, ConfigMaps and Services that an Ingress's annotations name.

use std::sync::Arc;

use nginxcompat::{BasicAuth, ExternalAuth, Options, Template};

use super::ingresses::Draft;
use super::references::Protocol;
use super::{Builder, key};
use crate::backend::Backend;
use crate::backend_tls::BackendTls;
use crate::filter::HeaderChanges;
use crate::objects::Problem;
use crate::objects::data::SecretData;
use crate::password::Users;
use crate::policy::Policy;
use crate::rule::ServicePort;
use crate::trust::CaBundle;

const VALID_CA: &str = "valid ca.crt, or an invalid ca.crl";

/// The annotations that request client certificates, and the CAs that verify them.
type ClientCa = (Arc<Options>, Arc<CaBundle>);

impl<'a> Builder<'a> {
    /// The policy for all rules of an Ingress. It fails if an access control refers to a missing object.
    pub(super) fn policy(&mut self, draft: &mut Draft<'_>) -> Result<Policy, Problem> {
        let (options, namespace) = (&draft.ingress.options, &draft.key.namespace);
        let (basic, external) = (
            options.access.basic.as_ref(),
            options.access.external.as_ref(),
        );
        let auth_headers = external
            .and_then(|it| it.headers.as_ref())
            .map(|it| self.auth_headers(namespace, it));
        let default_backend = options
            .upstream
            .default_backend
            .as_ref()
            .map(|it| self.default_backend(namespace, it));
        Ok(Policy {
            options: options.clone(),
            redirects_to_https: false,
            users: basic.map(|it| self.users(draft, it)).transpose()?,
            client_ca: None,
            auth_backend: external.and_then(|it| draft.report(self.auth_backend(namespace, it)?)),
            auth_headers: auth_headers.transpose()?,
            response_headers: options
                .response
                .headers
                .as_ref()
                .and_then(|it| draft.report(self.headers(namespace, it))),
            default_backend: default_backend.and_then(|it| draft.report(it)),
            canary: None,
            server_snippets: Vec::new(),
        })
    }

    /// `None` if the Ingress requests no client certificates.
    pub(super) fn client_ca(&self, draft: &Draft<'_>) -> Option<Result<ClientCa, Problem>> {
        let options = &draft.ingress.options;
        let ca = match &options.access.client_certificate.as_ref()?.secret {
            Some(name) => {
                self.secret_part((&draft.key.namespace, name), VALID_CA, |it| it.ca.clone())
            }
            None => Err(invalid(format!(
                "Ingress {} has invalid auth-tls annotations for this host",
                draft.key
            ))),
        };
        Some(ca.map(|it| (options.clone(), it)))
    }

    pub(super) fn protocol(&self, draft: &Draft<'a>) -> Result<Protocol<'a>, Problem> {
        let upstream = &draft.ingress.options.upstream;
        let mut protocol = Protocol {
            is_http2: upstream.is_grpc,
            upstream: Some(upstream),
            tls: None,
        };
        let Some(wanted) = &upstream.tls else {
            return Ok(protocol);
        };
        let tls = protocol.tls.insert(BackendTls::default());
        let secret = wanted
            .secret
            .as_deref()
            .map(|name| (&*draft.key.namespace, name));
        tls.depth = wanted.depth.or(secret.map(|_| 1));
        if let Some(secret) = secret {
            tls.identity = self.secret_part(secret, "valid tls.crt and tls.key", |it| {
                it.certificate.clone().transpose().ok()
            })?;
        }
        if wanted.verifies {
            tls.trusted.push(match secret {
                Some(secret) => self.secret_part(secret, VALID_CA, |it| it.ca.clone())?,
                None => CaBundle::system(),
            });
        }
        Ok(protocol)
    }

    fn users(&self, draft: &mut Draft<'_>, auth: &BasicAuth) -> Result<Arc<Users>, Problem> {
        let secret = (&*draft.key.namespace, &*auth.secret);
        let users = match auth.is_map {
            true => self.secret_part(secret, "supported password hash", |it| it.auth_map.clone()),
            false => self.secret_part(secret, "key auth with a supported password hash", |it| {
                it.auth_file.clone()
            }),
        }?;
        if users.skipped > 0 {
            let message = format!(
                "{} users of Secret {} cannot log in: their hashes are unsupported or too costly",
                users.skipped, auth.secret
            );
            draft.problems.push(invalid(message));
        }
        Ok(users)
    }

    /// `None` if the auth service is a route of the request's own host.
    fn auth_backend(
        &mut self,
        namespace: &str,
        auth: &ExternalAuth,
    ) -> Option<Result<Arc<Backend>, Problem>> {
        let (host, port) = auth.address.as_ref()?;
        if let Err(problem) = self.check_backend_host(namespace, host) {
            return Some(Err(problem));
        }
        let service = self.service_named(host);
        let tls = auth.is_https.then(|| BackendTls {
            sends_name: true,
            trusted: service
                .is_none()
                .then(CaBundle::system)
                .into_iter()
                .collect(),
            ..BackendTls::default()
        });
        let protocol = Protocol {
            tls,
            ..Protocol::default()
        };
        Some(match service {
            Some(service) => self.service_backend(
                ("Ingress", &service.namespace),
                &service,
                &ServicePort::Number((*port).into()),
                &protocol,
            ),
            None => self.external_backend((host, *port), false, protocol.tls_to(host, true)),
        })
    }

    fn default_backend(&mut self, namespace: &str, name: &str) -> Result<Arc<Backend>, Problem> {
        let service = key(namespace, name);
        let first = self
            .snapshot
            .services
            .get(&service)
            .and_then(|it| it.ports.first());
        let port = ServicePort::Number(first.map_or(80, |it| it.number));
        self.service_backend(
            ("Ingress", namespace),
            &service,
            &port,
            &Protocol::default(),
        )
    }

    fn auth_headers(&self, namespace: &str, name: &str) -> Result<Arc<HeaderChanges>, Problem> {
        let headers = self.headers(namespace, name)?;
        match headers
            .set
            .iter()
            .find(|it| it.1.to_str().ok().and_then(Template::parse).is_none())
        {
            Some((header, _)) => Err(invalid(format!(
                "ConfigMap {namespace}/{name} has an unsupported variable in {header}"
            ))),
            None => Ok(headers),
        }
    }

    fn headers(&self, namespace: &str, name: &str) -> Result<Arc<HeaderChanges>, Problem> {
        let map = self.snapshot.config_maps.get(&key(namespace, name));
        let map =
            map.ok_or_else(|| invalid(format!("ConfigMap {namespace}/{name} does not exist")))?;
        map.headers.clone().ok_or_else(|| {
            invalid(format!(
                "ConfigMap {namespace}/{name} must hold at most 100 valid headers, of 16 KiB in all"
            ))
        })
    }

    fn secret_part<T>(
        &self,
        (namespace, name): (&str, &str),
        what: &str,
        part: impl FnOnce(&SecretData) -> Option<T>,
    ) -> Result<T, Problem> {
        let secret = self.snapshot.secrets.get(&key(namespace, name));
        let secret =
            secret.ok_or_else(|| invalid(format!("Secret {namespace}/{name} does not exist")))?;
        part(secret).ok_or_else(|| invalid(format!("Secret {namespace}/{name} has no {what}")))
    }
}

fn invalid(message: String) -> Problem {
    Problem::new("InvalidAnnotation", message)
}
