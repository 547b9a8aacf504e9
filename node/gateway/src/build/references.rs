//! Resolves references to Services and Secrets.

use std::sync::Arc;

use reconcile::informer::Key;

use super::Builder;
use crate::backend::{Backend, PortInfo};
use crate::certificate::Certificate;
use crate::objects::Problem;
use crate::rule::{BackendRef, Rule, ServicePort};
use crate::table::Action;

/// The kind and namespace of the object that holds a reference.
type From<'a> = (&'a str, &'a str);

impl Builder<'_> {
    /// Resolves a rule's backends. `problems` gets the invalid ones.
    pub(super) fn action(
        &mut self,
        from: From<'_>,
        rule: &Arc<Rule>,
        problems: &mut Vec<Problem>,
    ) -> Arc<Action> {
        let backends = rule.backends.iter().map(|reference| {
            let resolved = self.backend(from, reference, rule.is_grpc);
            resolved.map_err(|problem| problems.push(problem)).ok()
        });
        Arc::new(Action {
            backends: backends.collect(),
            rule: rule.clone(),
            is_refused: false,
        })
    }

    fn backend(
        &mut self,
        from: From<'_>,
        reference: &BackendRef,
        is_grpc: bool,
    ) -> Result<Arc<Backend>, Problem> {
        let Some(service) = &reference.service else {
            return Err(Problem::new(
                "InvalidKind",
                "Only Services are supported as backends",
            ));
        };
        self.check_grant(from, "Service", service)?;
        let not_found = |message| Problem::new("BackendNotFound", message);
        let ports = self.snapshot.services.get(service);
        let ports = ports.ok_or_else(|| not_found(format!("Service {service} does not exist")))?;
        let is_meant = |port: &&PortInfo| match &reference.port {
            ServicePort::Number(number) => port.number == *number,
            ServicePort::Name(name) => port.name == *name,
        };
        let port = ports.iter().find(is_meant);
        let port = port.ok_or_else(|| {
            not_found(format!(
                "Service {service} has no such TCP port, or is an ExternalName"
            ))
        })?;
        let mut policies = self.snapshot.tls_policies.iter();
        let has_policy = policies.any(|(key, policy)| {
            let mut targets = policy.spec.target_refs.iter();
            targets.any(|it| it.is("", "Service") && it.key(&key.namespace) == *service)
        });
        if has_policy || matches!(&*port.app_protocol, "https" | "HTTPS" | "kubernetes.io/wss") {
            let message =
                format!("Service {service} requires TLS, which is not supported to backends");
            return Err(Problem::new("UnsupportedProtocol", message));
        }
        let is_http2 = is_grpc || matches!(&*port.app_protocol, "kubernetes.io/h2c" | "grpc");
        Ok(self.backends.get(service, &port.name, is_http2))
    }

    pub(super) fn certificate(&self, from: From<'_>, secret: &Key) -> Result<Certificate, Problem> {
        self.check_grant(from, "Secret", secret)?;
        let message = match self.snapshot.secrets.get(secret).map(Arc::as_ref) {
            Some(Ok(certificate)) => return Ok(certificate.clone()),
            Some(Err(cause)) => format!("Secret {secret} is invalid: {cause}"),
            None => format!("Secret {secret} of type kubernetes.io/tls does not exist"),
        };
        Err(Problem::new("InvalidCertificateRef", message))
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
