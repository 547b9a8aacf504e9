//! Ingresses, on port 80, and on port 443 if they have a certificate.
//!
//! One whose protection cannot be enforced fails closed: its rules stay in the table and refuse their requests.

use std::collections::BTreeMap;
use std::sync::Arc;

use nginxcompat::{Effect, Options, value};
use reconcile::informer::Key;
use serde_json::json;

use super::canaries::Canaries;
use super::references::Protocol;
use super::{Builder, IngressOutcome, oldest_first};
use crate::CONTROLLER;
use crate::host::intersect;
use crate::objects::ingress::{Ingress, Site};
use crate::objects::{Object, Problem};
use crate::policy::Policy;
use crate::rule::Rule;
use crate::table::{Action, Entry};
use crate::trust::CaBundle;

pub(super) const HTTP: u16 = 80;
pub(super) const HTTPS: u16 = 443;

/// An Ingress while it is added.
pub(super) struct Draft<'a> {
    pub(super) key: &'a Key,
    pub(super) ingress: &'a Ingress,
    object: &'a Arc<Object<Ingress>>,
    /// Those whose host it may use.
    pub(super) sites: Vec<(&'a str, &'a Site)>,
    pub(super) has_tls: bool,
    pub(super) ports: Vec<u16>,
    pub(super) problems: Vec<Problem>,
}

/// The client certificate requirements, by [`Draft::scope`].
type ClientCas<'a> = BTreeMap<(&'a str, &'a str), Result<(Arc<Options>, Arc<CaBundle>), Problem>>;

impl<'a> Builder<'a> {
    pub(super) fn add_ingresses(&mut self) {
        let all = oldest_first(&self.snapshot.ingresses)
            .into_iter()
            .map(|(key, it)| self.draft(key, it));
        let (canaries, mut drafts): (Vec<_>, Vec<_>) =
            all.partition(|it| it.ingress.options.canary.is_some());
        let (mut canaries, mut client_cas) = (Canaries::new(canaries), ClientCas::new());
        self.add_certificates(&mut drafts);
        for draft in &drafts {
            if let Some(ca) = self.client_ca(draft) {
                for (host, _) in &draft.sites {
                    client_cas
                        .entry(draft.scope(host))
                        .or_insert_with(|| ca.clone());
                }
            }
        }
        for draft in &mut drafts {
            self.add_ingress(draft, &client_cas, &mut canaries);
        }
        let outcomes = drafts
            .into_iter()
            .chain(canaries.finish())
            .map(|it| IngressOutcome {
                key: it.key.clone(),
                object: it.object.clone(),
                ports: it.ports,
                problems: it.problems,
            });
        self.outcome.ingresses = outcomes.collect();
        for orphan in &self.snapshot.classless {
            // The name becomes part of a command.
            if let Some(class) = orphan.spec.class.as_deref().and_then(value::token) {
                self.warn(&orphan.spec.reference, missing_class(&class));
            }
        }
    }

    fn draft(&mut self, key: &'a Key, object: &'a Arc<Object<Ingress>>) -> Draft<'a> {
        let ingress = &object.spec;
        let mut draft = Draft {
            key,
            ingress,
            object,
            sites: Vec::new(),
            has_tls: false,
            ports: Vec::new(),
            problems: ingress.problems.clone(),
        };
        for (host, site) in &ingress.sites {
            let is_permitted = draft
                .report(self.check_host(host, &key.namespace, false))
                .is_some();
            if is_permitted && (site.alias_of.is_none() || !self.has_own_rules(host)) {
                draft.sites.push((host, site));
            }
        }
        draft
    }

    fn add_ingress(
        &mut self,
        draft: &mut Draft<'a>,
        client_cas: &ClientCas<'a>,
        canaries: &mut Canaries<'a>,
    ) {
        let options = &draft.ingress.options;
        let resolved = self
            .policy(draft)
            .and_then(|it| Ok((it, self.protocol(draft)?)));
        let resolved = draft
            .report(resolved.map_err(not_served))
            .filter(|_| draft.ingress.effect != Effect::NotServed);
        for (host, site) in draft.sites.clone() {
            let client_ca = self
                .client_ca(draft)
                .or_else(|| client_cas.get(&draft.scope(host)).cloned());
            let is_annotated = !options.is_empty() || client_ca.is_some();
            let client_ca = draft.report(client_ca.transpose().map_err(not_served));
            let redirects_to_https = self.redirects_to_https(draft, host, site);
            let policy = resolved
                .as_ref()
                .zip(client_ca)
                .map(|((policy, protocol), client_ca)| {
                    (
                        Policy {
                            client_ca,
                            redirects_to_https,
                            ..policy.clone()
                        },
                        protocol,
                    )
                });
            // As in ingress-nginx, one Ingress's certificate serves all paths of its host.
            let has_tls = draft.has_tls
                || ((is_annotated || redirects_to_https) && self.has_named_certificate(host));
            let actions = site.rules.iter().map(|rule| match &policy {
                Some((policy, protocol)) => {
                    let canary = canaries.attach(self, (draft, host, rule), protocol);
                    self.ingress_action(
                        draft,
                        rule,
                        Policy {
                            canary,
                            ..policy.clone()
                        },
                        protocol,
                    )
                }
                None => Arc::new(Action::refusing(rule.clone())),
            });
            let actions: Vec<_> = actions.collect();
            for number in [HTTP].into_iter().chain(has_tls.then_some(HTTPS)) {
                self.add_actions(draft, (host, number), &actions);
            }
            if let Some(port) = self
                .table
                .ports
                .get_mut(&HTTPS)
                .filter(|_| !client_cas.is_empty())
            {
                *port.requests_certificate.entry(host) |=
                    policy.is_some_and(|it| it.0.client_ca.is_some());
            }
            self.add_guards(draft.ingress, host, site);
        }
    }

    fn redirects_to_https(&self, draft: &mut Draft<'_>, host: &str, site: &Site) -> bool {
        let (routing, named) = (
            &draft.ingress.options.routing,
            site.alias_of.as_deref().unwrap_or(host),
        );
        if routing.forces_ssl_redirect
            || !routing
                .ssl_redirect
                .unwrap_or(self.snapshot.settings.ssl_redirect)
        {
            return routing.forces_ssl_redirect;
        }
        let mut listed = draft.ingress.tls.iter().flat_map(|it| &it.0);
        let has_tls = self.has_named_certificate(host) || listed.any(|it| intersect(it, named));
        if !has_tls && routing.ssl_redirect.is_some() {
            let message = format!(
                "Host {host:?} is served over HTTP, because ssl-redirect needs a tls entry; force-ssl-redirect does not"
            );
            draft
                .problems
                .push(Problem::new("AnnotationsIgnored", message));
        }
        has_tls
    }

    fn ingress_action(
        &mut self,
        draft: &mut Draft<'_>,
        rule: &Arc<Rule>,
        policy: Policy,
        protocol: &Protocol<'_>,
    ) -> Arc<Action> {
        let mut action = self.action(
            ("Ingress", &draft.key.namespace),
            rule,
            protocol,
            &mut draft.problems,
        );
        let is_plain = policy.options.is_empty()
            && !policy.redirects_to_https
            && policy.client_ca.is_none()
            && policy.canary.is_none();
        let is_redirect = rule
            .filters
            .as_ref()
            .is_some_and(|it| it.redirect.is_some());
        action.policy = (!is_plain && !is_redirect).then(|| Box::new(policy));
        Arc::new(action)
    }

    fn add_actions(
        &mut self,
        draft: &mut Draft<'_>,
        (host, number): (&str, u16),
        actions: &[Arc<Action>],
    ) {
        let Some(port) = draft.report(self.port(number, number == HTTPS)) else {
            return;
        };
        let is_closed = match draft.ingress.effect {
            Effect::Ignored => false,
            Effect::HttpsOnly => number == HTTP,
            Effect::NotServed => true,
        };
        for action in actions {
            let action = match is_closed {
                true => &Arc::new(Action::refusing(action.rule.clone())),
                false => action,
            };
            port.listeners
                .entry("")
                .entry(host)
                .extend(Entry::all(action));
        }
        let is_served = !is_closed && !actions.iter().any(|it| it.is_refused);
        if is_served && !draft.ports.contains(&number) {
            draft.ports.push(number);
        }
    }

    fn add_guards(&mut self, ingress: &Ingress, host: &str, site: &Site) {
        let ports: &[u16] = match ingress.effect {
            _ if site.guards.is_empty() => &[],
            Effect::HttpsOnly if !ingress.options.access.is_restricted() => &[HTTP],
            _ => &[HTTP, HTTPS],
        };
        for number in ports {
            self.table
                .guards
                .entry(*number)
                .or_default()
                .entry(host)
                .extend_from_slice(&site.guards);
        }
    }
}

impl<'a> Draft<'a> {
    /// Records a result's problem.
    pub(super) fn report<T>(&mut self, result: Result<T, Problem>) -> Option<T> {
        result.map_err(|it| self.problems.push(it)).ok()
    }

    /// The scope of a host-wide setting. Rules without a host belong to no namespace, so each has its own.
    fn scope(&self, host: &'a str) -> (&'a str, &'a str) {
        (
            host,
            if host.is_empty() {
                &self.key.namespace
            } else {
                ""
            },
        )
    }
}

fn not_served(cause: Problem) -> Problem {
    Problem::new(
        "ProtectionNotEnforced",
        format!("Not served: {}", cause.message),
    )
}

fn missing_class(name: &str) -> Problem {
    let class = json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "IngressClass",
        "metadata": {"name": name}, "spec": {"controller": CONTROLLER},
    });
    let message = format!(
        "IngressClass {name} does not exist. To serve it with the built-in gateway, run: echo '{class}' | kubectl create -f -"
    );
    Problem::new("IngressClassNotFound", message)
}
