//! Ingresses, on port 80, and on port 443 if they have a certificate.
//!
//! One that asks for a protection fails closed: its rules stay in the table and refuse their requests.

use std::sync::Arc;

use api::ingress::Protection;
use reconcile::informer::Key;

use super::{Builder, IngressOutcome};
use crate::objects::ingress::Ingress;
use crate::objects::{Object, Problem};
use crate::table::{Action, Entry};

const HTTP: u16 = 80;
const HTTPS: u16 = 443;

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
        let is_https_only = |it: &(String, Protection)| it.1 == Protection::HttpsOnly;
        let refused: &[u16] = match &ingress.protections[..] {
            [] => &[],
            asked if asked.iter().all(is_https_only) => &[HTTP],
            _ => &[HTTP, HTTPS],
        };
        if !refused.is_empty() {
            problems.push(not_served(&ingress.protections, refused));
        }
        for number in refused {
            let guards = self.table.guards.entry(*number).or_default();
            for (host, guard) in &ingress.guards {
                guards.entry(host).push(guard.clone());
            }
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
        let https = (!certificates.is_empty()).then_some((HTTPS, true));
        for (number, is_tls) in [(HTTP, false)].into_iter().chain(https) {
            let port = match self.port(number, is_tls) {
                Ok(port) => port,
                Err(problem) => {
                    problems.push(problem);
                    continue;
                }
            };
            let is_refused = refused.contains(&number);
            if !is_refused {
                ports.push(number);
            }
            for (host, action) in &actions {
                let action = match is_refused {
                    true => &Arc::new(Action::refusing(action.rule.clone())),
                    false => action,
                };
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

fn not_served(protections: &[(String, Protection)], refused: &[u16]) -> Problem {
    let asked = protections
        .iter()
        .map(|(key, protection)| format!("{key} asks for {protection}"));
    let asked = asked.collect::<Vec<_>>().join(", ");
    let message = match refused.contains(&HTTPS) {
        true => format!("Not served, because a protection cannot be enforced: {asked}"),
        false => format!("Not served over HTTP: {asked}"),
    };
    Problem::new("ProtectionNotEnforced", message)
}
