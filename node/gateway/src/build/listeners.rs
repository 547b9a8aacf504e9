//! Gateways and their listeners.

use std::sync::Arc;

use reconcile::informer::Key;

use super::{Builder, GatewayOutcome, ListenerOutcome, no_parameters};
use crate::GROUP;
use crate::certificate::Certificate;
use crate::objects::gateway::{Gateway, Listener};
use crate::objects::route::RouteKind;
use crate::objects::{Object, Problem, Reference};
use crate::table::Port;

/// The report on all ports must fit the Node's annotations, beside those of the other add-ons.
const MAX_PORTS: usize = 500;

impl Builder<'_> {
    pub(super) fn add_gateway(&mut self, key: &Key, object: &Arc<Object<Gateway>>) {
        let rejected = self.check_gateway(&object.spec).err();
        let listeners = object.spec.listeners.iter();
        let listeners = listeners
            .map(|it| self.add_listener(key, it, rejected.is_none()))
            .collect();
        let object = object.clone();
        self.outcome.gateways.insert(
            key.clone(),
            GatewayOutcome {
                object,
                rejected,
                listeners,
            },
        );
    }

    fn check_gateway(&self, gateway: &Gateway) -> Result<(), Problem> {
        let mut classes = self.outcome.classes.iter();
        let is_class_rejected =
            classes.any(|it| it.0.name == gateway.gateway_class_name && it.2.is_some());
        if is_class_rejected || gateway.infrastructure.get("parametersRef").is_some() {
            return Err(no_parameters());
        }
        let is_specific = |it: &serde_json::Value| {
            it["type"] != "IPAddress" || it.get("value").is_some_and(|it| it != "")
        };
        if gateway.addresses.iter().any(is_specific) {
            let message =
                "spec.addresses is not supported: a Gateway has the addresses of the servers";
            return Err(Problem::new("UnsupportedAddress", message));
        }
        match gateway.tls {
            Some(_) => Err(Problem::new("Invalid", "spec.tls is not supported")),
            None => Ok(()),
        }
    }

    fn add_listener(
        &mut self,
        gateway: &Key,
        listener: &Listener,
        is_accepted: bool,
    ) -> ListenerOutcome {
        let mut outcome = ListenerOutcome::default();
        let is_tls = listener.protocol == "HTTPS";
        if !is_tls && listener.protocol != "HTTP" {
            outcome.rejected = Some(Problem::new(
                "UnsupportedProtocol",
                "Only HTTP and HTTPS are supported",
            ));
            return outcome;
        }
        if !listener.tls.options.is_empty() || listener.tls.frontend_validation.is_some() {
            let message = "TLS options and client certificates are not supported";
            outcome.rejected = Some(Problem::new("Invalid", message));
        }
        let wanted = &listener.allowed_routes.kinds;
        let is_wanted = |kind: &RouteKind| {
            wanted.is_empty() || wanted.iter().any(|it| it.is(GROUP, kind.name()))
        };
        outcome.kinds = RouteKind::ALL.into_iter().filter(is_wanted).collect();
        if wanted
            .iter()
            .any(|it| !RouteKind::ALL.iter().any(|kind| it.is(GROUP, kind.name())))
        {
            let message = "Only HTTPRoute and GRPCRoute are supported";
            outcome.unresolved = Some(Problem::new("InvalidRouteKinds", message));
        }
        let certificates = match self.certificates(gateway, listener, is_tls) {
            Ok(certificates) => certificates,
            Err(problem) => {
                outcome.unresolved = Some(problem);
                return outcome;
            }
        };
        if !is_accepted || outcome.rejected.is_some() || outcome.kinds.is_empty() {
            return outcome;
        }
        let ports = &self.table.ports;
        if ports.len() >= MAX_PORTS && !ports.contains_key(&listener.port) {
            let message = format!("Older listeners have all of the gateway's {MAX_PORTS} ports");
            outcome.rejected = Some(Problem::new("PortUnavailable", message));
            return outcome;
        }
        match self.port(listener.port, is_tls) {
            Ok(port) => {
                port.listeners.entry(&listener.hostname);
                port.certificates
                    .entry(&listener.hostname)
                    .extend(certificates);
                outcome.is_served = true;
            }
            Err(problem) => {
                outcome.rejected = Some(Problem::new("PortUnavailable", &*problem.message));
                outcome.conflict = Some(problem);
            }
        }
        outcome
    }

    fn certificates(
        &self,
        gateway: &Key,
        listener: &Listener,
        is_tls: bool,
    ) -> Result<Vec<Certificate>, Problem> {
        let invalid = |message: &str| Problem::new("InvalidCertificateRef", message);
        let references = &listener.tls.certificate_refs;
        if is_tls && references.is_empty() {
            return Err(invalid("An HTTPS listener needs tls.certificateRefs"));
        }
        let resolve = |reference: &Reference| match reference.is("", "Secret") {
            true => self.certificate(
                ("Gateway", &gateway.namespace),
                &reference.key(&gateway.namespace),
            ),
            false => Err(invalid("Only Secrets are supported as certificates")),
        };
        references.iter().map(resolve).collect()
    }

    /// The first to use a port decides its protocol.
    pub(super) fn port(&mut self, number: u16, is_tls: bool) -> Result<&mut Port, Problem> {
        let port = self.table.ports.entry(number).or_insert_with(|| Port {
            is_tls,
            ..Port::default()
        });
        if port.is_tls != is_tls {
            let protocol = if port.is_tls { "HTTPS" } else { "HTTP" };
            let message = format!("Port {number} has an {protocol} listener");
            return Err(Problem::new("ProtocolConflict", message));
        }
        Ok(port)
    }
}
