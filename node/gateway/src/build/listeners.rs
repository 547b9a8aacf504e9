//! Gateways and their listeners.

use std::net::IpAddr;
use std::sync::Arc;

use reconcile::informer::Key;

use super::{Builder, GatewayOutcome, ListenerOutcome, no_parameters, reference};
use crate::GROUP;
use crate::addressing::EntryName;
use crate::certificate::Certificate;
use crate::objects::gateway::{Gateway, Listener};
use crate::objects::route::RouteKind;
use crate::objects::{Meta, Object, Problem, Reference};
use crate::table::Port;

/// The report on all ports must fit the Node's annotations, beside those of the other add-ons.
const MAX_PORTS: usize = 500;

impl Builder<'_> {
    pub(super) fn add_gateway(&mut self, key: &Key, object: &Arc<Object<Gateway>>) {
        let entry = self.entry_for(EntryName::gateway(&key.namespace, &key.name));
        let rejected = self.check_gateway(&object.spec, &entry).err();
        let served_in = rejected.is_none().then_some(&entry);
        let listeners = object.spec.listeners.iter();
        let listeners: Vec<_> = listeners
            .map(|it| self.add_listener((key, &object.meta), it, served_in))
            .collect();
        let outcome = self.entry_outcome(&entry);
        outcome.wanted = object.spec.wanted_addresses().map(str::to_owned).collect();
        if listeners.iter().any(|it| it.is_served) {
            outcome.users.push(reference("Gateway", key, &object.meta));
        }
        let object = object.clone();
        self.outcome.gateways.insert(
            key.clone(),
            GatewayOutcome {
                entry,
                object,
                rejected,
                listeners,
            },
        );
    }

    pub(super) fn check_gateway(
        &self,
        gateway: &Gateway,
        entry: &EntryName,
    ) -> Result<(), Problem> {
        let mut classes = self.outcome.classes.iter();
        let is_class_rejected =
            classes.any(|it| it.0.name == gateway.gateway_class_name && it.2.is_some());
        if is_class_rejected || gateway.infrastructure.get("parametersRef").is_some() {
            return Err(no_parameters());
        }
        if let Some(key) = &gateway.restriction {
            let message = format!(
                "The annotation {key} keeps clients out, and is not supported: remove it, and choose a private address with spec.addresses"
            );
            return Err(Problem::closing("Invalid", message));
        }
        if gateway.addresses.iter().any(|it| it["type"] != "IPAddress")
            || gateway
                .wanted_addresses()
                .any(|it| it.parse::<IpAddr>().is_err())
        {
            let message = "spec.addresses may have only IP addresses";
            return Err(Problem::new("UnsupportedAddress", message));
        }
        if *entry == EntryName::Shared && gateway.wanted_addresses().next().is_some() {
            let message = "spec.addresses needs a pool: start the servers with --address-pool";
            return Err(Problem::new("UnsupportedAddress", message));
        }
        match gateway.tls {
            Some(_) => Err(Problem::new("Invalid", "spec.tls is not supported")),
            None => Ok(()),
        }
    }

    /// `entry` is `None` if the Gateway is not accepted.
    fn add_listener(
        &mut self,
        (gateway, meta): (&Key, &Meta),
        listener: &Listener,
        entry: Option<&EntryName>,
    ) -> ListenerOutcome {
        let mut outcome = check_listener(listener);
        let certificates = match self.certificates(gateway, listener) {
            Ok(certificates) => certificates,
            Err(problem) => {
                outcome.unresolved = Some(problem);
                return outcome;
            }
        };
        let is_valid = outcome.rejected.is_none() && !outcome.kinds.is_empty();
        let Some(entry) = entry.filter(|_| is_valid) else {
            return outcome;
        };
        let user = EntryName::gateway(&gateway.namespace, &gateway.name).to_string();
        if *entry == EntryName::Shared
            && let Err(refusal) = self.check_port(&user, listener.port)
        {
            outcome.rejected = Some(Problem::new("PortUnavailable", refusal.to_string()));
            self.refuse("Gateway", (gateway, meta), refusal);
            return outcome;
        }
        let ports = &mut self.listener_ports;
        if ports.len() >= MAX_PORTS && !ports.contains(&listener.port) {
            let message = format!("Older listeners have all of the gateway's {MAX_PORTS} ports");
            outcome.rejected = Some(Problem::new("PortUnavailable", message));
            return outcome;
        }
        ports.insert(listener.port);
        match self.port(entry, listener.port, listener.protocol != "HTTP") {
            Ok(port) if listener.protocol == "TLS" => {
                port.passthrough.entry(&listener.hostname);
                outcome.is_served = true;
            }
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
    ) -> Result<Vec<Certificate>, Problem> {
        if listener.protocol != "HTTPS" {
            return Ok(Vec::new());
        }
        let invalid = |message: &str| Problem::new("InvalidCertificateRef", message);
        let references = &listener.tls.certificate_refs;
        if references.is_empty() {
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

    /// The first to use a port of an entry point decides its protocol.
    pub(super) fn port(
        &mut self,
        entry: &EntryName,
        number: u16,
        is_tls: bool,
    ) -> Result<&mut Port, Problem> {
        let entry_point = self.table.entry_points.entry(entry.clone()).or_default();
        let port = entry_point.ports.entry(number).or_insert_with(|| Port {
            is_tls,
            ..Port::default()
        });
        if port.is_tls != is_tls {
            let protocol = if port.is_tls { "HTTPS or TLS" } else { "HTTP" };
            let message = format!("Port {number} has an {protocol} listener");
            return Err(Problem::new("ProtocolConflict", message));
        }
        Ok(port)
    }
}

/// The kinds of routes that a listener takes, and what is not supported in it.
fn check_listener(listener: &Listener) -> ListenerOutcome {
    let mut outcome = ListenerOutcome::default();
    let supported: &[RouteKind] = match &*listener.protocol {
        "HTTP" | "HTTPS" => &[RouteKind::Http, RouteKind::Grpc],
        "TLS" if listener.tls.mode == "Passthrough" => &[RouteKind::Tls],
        _ => {
            let message = "Only HTTP, HTTPS, and TLS in the mode Passthrough are supported";
            outcome.rejected = Some(Problem::new("UnsupportedProtocol", message));
            return outcome;
        }
    };
    if !listener.tls.options.is_empty() || listener.tls.frontend_validation.is_some() {
        let message = "TLS options and client certificates are not supported";
        outcome.rejected = Some(Problem::new("Invalid", message));
    }
    let wanted = &listener.allowed_routes.kinds;
    let is_wanted =
        |kind: &RouteKind| wanted.is_empty() || wanted.iter().any(|it| it.is(GROUP, kind.name()));
    outcome.kinds = supported.iter().copied().filter(is_wanted).collect();
    let is_supported = |it: &Reference| supported.iter().any(|kind| it.is(GROUP, kind.name()));
    if !wanted.iter().all(is_supported) {
        let names: Vec<_> = supported.iter().map(|it| it.name()).collect();
        let message = format!("This protocol supports only {}", names.join(" and "));
        outcome.unresolved = Some(Problem::new("InvalidRouteKinds", message));
    }
    outcome
}
