//! Ingresses, on port 80, and on port 443 if they have a certificate.

use std::sync::Arc;

use reconcile::informer::Key;

use super::{Builder, IngressOutcome};
use crate::objects::ingress::Ingress;
use crate::objects::{Object, Problem};
use crate::table::Entry;

impl Builder<'_> {
    pub(super) fn add_ingress(&mut self, key: &Key, object: &Arc<Object<Ingress>>) {
        let (ingress, from) = (&object.spec, ("Ingress", &*key.namespace));
        let (mut problems, mut ports, mut certificates) = (Vec::new(), Vec::new(), Vec::new());
        if !ingress.ignored_annotations.is_empty() {
            let message = format!(
                "These annotations have no effect: {}",
                ingress.ignored_annotations.join(", ")
            );
            problems.push(Problem::new("AnnotationsIgnored", message));
        }
        for (hosts, name) in &ingress.tls {
            let secret = Key {
                namespace: key.namespace.clone(),
                name: name.clone(),
            };
            match self.certificate(from, &secret) {
                Ok(certificate) => {
                    certificates.extend(hosts.iter().map(|host| (host, certificate.clone())))
                }
                Err(problem) => problems.push(problem),
            }
        }
        let rules = ingress.rules.iter();
        let actions: Vec<_> = rules
            .map(|(host, rule)| (host, self.action(from, rule, &mut problems)))
            .collect();
        let https = (!certificates.is_empty()).then_some((443, true));
        for (number, is_tls) in [(80, false)].into_iter().chain(https) {
            let port = match self.port(number, is_tls) {
                Ok(port) => port,
                Err(problem) => {
                    problems.push(problem);
                    continue;
                }
            };
            ports.push(number);
            for (host, action) in &actions {
                port.listeners
                    .entry("")
                    .entry(host)
                    .extend(Entry::all(action));
            }
            for (host, certificate) in certificates.iter().filter(|_| is_tls) {
                port.certificates.entry(host).push(certificate.clone());
            }
        }
        let (key, object) = (key.clone(), object.clone());
        self.outcome.ingresses.push(IngressOutcome {
            key,
            object,
            ports,
            problems,
        });
    }
}
