//! Ingresses, on port 80, and on port 443 if their host has a certificate.
//!
//! One whose protection cannot be enforced fails closed: its rules stay in the table and refuse their requests.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use nginxcompat::snippet::Block;
use nginxcompat::{Effect, Options, value};
use reconcile::informer::Key;
use serde_json::json;

use super::canaries::Canaries;
use super::references::Protocol;
use super::server_snippets::ServerSnippets;
use super::{Builder, IngressOutcome, oldest_first};
use crate::CONTROLLER;
use crate::addressing::EntryName;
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
    pub(super) entry: EntryName,
    pub(super) ports: Vec<u16>,
    redirects_by_default: bool,
    pub(super) problems: Vec<Problem>,
}

/// The client certificate requirements, by [`Draft::scope`].
type ClientCas<'a> = BTreeMap<(&'a str, &'a str), Result<(Arc<Options>, Arc<CaBundle>), Problem>>;

/// The settings that hold for all Ingresses of a host, in one entry point.
struct HostSettings<'a> {
    with_tls: BTreeSet<&'a str>,
    client_cas: ClientCas<'a>,
    snippets: ServerSnippets<'a>,
}

impl<'a> HostSettings<'a> {
    /// Whether an Ingress has an access control for a host, its own or an inherited one.
    fn protects(&self, draft: &Draft<'a>, host: &'a str) -> bool {
        let hosts = draft.with_original(host);
        let Ok(snippets) = self.snippets.of(&hosts, &draft.key.namespace) else {
            return true;
        };
        draft.ingress.effect == Effect::NotServed
            || draft.ingress.options.is_restricted()
            || hosts
                .iter()
                .any(|it| self.client_cas.contains_key(&draft.scope(it)))
            || snippets
                .iter()
                .filter_map(|it| it.snippets.server.as_deref())
                .any(Block::is_restricted)
    }
}

impl<'a> Builder<'a> {
    pub(super) fn add_ingresses(&mut self) {
        let mut by_entry = BTreeMap::<EntryName, Vec<Draft<'a>>>::new();
        for (key, object) in oldest_first(&self.snapshot.ingresses) {
            let draft = self.draft(key, object);
            let class = EntryName::IngressClass(self.class_of(&object.spec)).to_string();
            match self.check_port(&class, HTTP) {
                Err(refusal) if draft.entry == EntryName::Shared => {
                    self.refuse("Ingress", (key, &object.meta), refusal);
                    self.outcome.ingresses.push(draft.finish());
                }
                _ => by_entry.entry(draft.entry.clone()).or_default().push(draft),
            }
        }
        for (entry, drafts) in by_entry {
            self.add_drafts(&entry, drafts);
        }
        for orphan in &self.snapshot.classless {
            // The name becomes part of a command.
            if let Some(class) = orphan.spec.class.as_deref().and_then(value::token) {
                self.warn(&orphan.spec.reference, missing_class(&class));
            }
        }
    }

    fn add_drafts(&mut self, entry: &EntryName, all: Vec<Draft<'a>>) {
        let (canaries, mut drafts): (Vec<_>, Vec<_>) = all
            .into_iter()
            .partition(|it| it.ingress.options.canary.is_some());
        let mut client_cas = ClientCas::new();
        for draft in &drafts {
            if let Some(ca) = self.client_ca(draft) {
                for (host, _) in &draft.sites {
                    client_cas
                        .entry(draft.scope(host))
                        .or_insert_with(|| ca.clone());
                }
            }
        }
        let settings = HostSettings {
            with_tls: self.add_certificates(entry, &mut drafts),
            client_cas,
            snippets: ServerSnippets::new(&drafts, &self.outcome.hosts.owners),
        };
        for draft in &drafts {
            self.note_protected(draft, |host| settings.protects(draft, host));
        }
        for canary in &canaries {
            self.note_protected(canary, |host| {
                drafts.iter().any(|main| {
                    main.key.namespace == canary.key.namespace
                        && main.sites.iter().any(|it| it.0 == host)
                        && settings.protects(main, host)
                })
            });
        }
        let mut canaries = Canaries::new(canaries);
        for draft in &mut drafts {
            self.add_ingress(draft, &settings, &mut canaries);
            let problems = self.finish_backends("Ingress", draft.key);
            draft.problems.extend(problems);
        }
        for draft in &mut drafts {
            self.report_passed_hosts(draft);
        }
        let all = drafts.into_iter().chain(canaries.finish());
        self.outcome.ingresses.extend(all.map(Draft::finish));
    }

    fn draft(&mut self, key: &'a Key, object: &'a Arc<Object<Ingress>>) -> Draft<'a> {
        let ingress = &object.spec;
        let mut draft = Draft {
            key,
            ingress,
            object,
            sites: Vec::new(),
            entry: self.enter_ingress(ingress),
            ports: Vec::new(),
            redirects_by_default: false,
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
        settings: &HostSettings<'a>,
        canaries: &mut Canaries<'a>,
    ) {
        let resolved = self
            .policy(draft)
            .and_then(|it| Ok((it, self.protocol(draft)?)));
        let mut resolved = draft
            .report(resolved.map_err(not_served))
            .filter(|_| draft.ingress.effect != Effect::NotServed);
        if let Some((_, protocol)) = &mut resolved
            && draft.ingress.options.routing.is_passthrough
        {
            protocol.tls.get_or_insert_default();
        }
        for (host, site) in draft.sites.clone() {
            let policy = resolved.as_ref().map(|it| &it.0);
            let policy = self.host_policy(draft, host, settings, policy);
            let policy = policy.zip(resolved.as_ref().map(|it| &it.1));
            // A guest's server snippet does not take the paths that the owner leaves to a wildcard.
            let is_guest = self.is_guest(host, &draft.key.namespace);
            let rules = site
                .rules
                .iter()
                .filter(|it| !(is_guest && it.is_unpublished));
            let actions = rules.map(|rule| match &policy {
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
            self.add_actions(draft, (host, HTTP), &actions);
            if draft.is_passed_through(site) {
                self.pass_ingress(draft, host, &actions);
                // If it cannot be passed through, it is not decrypted either.
                let refuse = |rule: &Arc<Rule>| Arc::new(Action::refusing(rule.clone()));
                let refusing: Vec<_> = site.rules.iter().map(refuse).collect();
                self.add_actions(draft, (host, HTTPS), &refusing);
            } else if settings.with_tls.contains(host) {
                self.add_actions(draft, (host, HTTPS), &actions);
            }
            if !settings.client_cas.is_empty() {
                let client_ca = policy.and_then(|it| it.0.client_ca);
                self.add_client_ca(&draft.entry, host, client_ca.map(|it| it.1));
            }
            self.add_guards(draft, host, site);
        }
    }

    /// An Ingress's own policy with the settings of a host. `None` if its requests must be refused.
    fn host_policy(
        &self,
        draft: &mut Draft<'a>,
        host: &'a str,
        settings: &HostSettings<'a>,
        own: Option<&Policy>,
    ) -> Option<Policy> {
        let site = &draft.ingress.sites[host];
        let hosts = draft.with_original(host);
        let inherited = hosts
            .iter()
            .find_map(|it| settings.client_cas.get(&draft.scope(it)));
        let client_ca = self.client_ca(draft).or_else(|| inherited.cloned());
        let mut snippets = settings.snippets.of(&hosts, &draft.key.namespace);
        // The certificate of a closed host may also be that of others, and must still be renewed.
        if snippets.is_err() && site.rules.iter().all(|it| it.is_challenge()) {
            snippets = Ok(Vec::new());
        }
        Some(Policy {
            client_ca: draft.report(client_ca.transpose().map_err(not_served))?,
            server_snippets: draft.report(snippets.map_err(not_served))?,
            redirects_to_https: self.redirects_to_https(draft, host, settings),
            ..own?.clone()
        })
    }

    /// A host without a CA gets an entry too, so that it does not have a wildcard's.
    fn add_client_ca(&mut self, entry: &EntryName, host: &str, ca: Option<Arc<CaBundle>>) {
        let entry_point = self.table.entry_points.get_mut(entry);
        if let Some(port) = entry_point.and_then(|it| it.ports.get_mut(&HTTPS)) {
            let all = port.client_cas.entry(host);
            all.extend(ca.filter(|it| !all.contains(it)));
        }
    }

    fn redirects_to_https(
        &self,
        draft: &mut Draft<'a>,
        host: &str,
        settings: &HostSettings<'a>,
    ) -> bool {
        let ingress = draft.ingress;
        let (routing, site) = (&ingress.options.routing, &ingress.sites[host]);
        if routing.forces_ssl_redirect
            || (draft.is_passed_through(site) && routing.ssl_redirect != Some(false))
        {
            return true;
        }
        let wanted = routing.ssl_redirect.or(self.snapshot.settings.ssl_redirect);
        if wanted == Some(false) {
            return false;
        }
        let named = site.alias_of.as_deref().unwrap_or(host);
        let mut listed = ingress.tls.iter().flat_map(|it| &it.0);
        let mut certificates = self.certificate_patterns(&draft.entry, host);
        let has_certificate = match wanted {
            _ if ingress.options.access.has_login() && settings.with_tls.contains(host) => {
                certificates.next().is_some()
            }
            Some(_) => certificates.any(|it| it.rank > 0),
            // Any namespace can add a wildcard's certificate, which must not send the clients of a plain site away.
            None => certificates.any(|it| it.rank > 0 && it.labels == 0),
        };
        let has_tls = has_certificate || listed.any(|it| intersect(it, named));
        draft.redirects_by_default |=
            has_tls && wanted.is_none() && !site.rules.iter().all(|it| it.is_challenge());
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
            && policy.server_snippets.is_empty()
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
        let port = self.port(&draft.entry, number, number == HTTPS);
        let Some(port) = draft.report(port) else {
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

    fn add_guards(&mut self, draft: &Draft<'_>, host: &str, site: &Site) {
        let ingress = draft.ingress;
        let ports: &[u16] = match ingress.effect {
            _ if site.guards.is_empty() => return,
            Effect::HttpsOnly if !ingress.options.is_restricted() => &[HTTP],
            _ => &[HTTP, HTTPS],
        };
        let mut guards = site.guards.clone();
        if !self.is_guest(host, &draft.key.namespace) {
            for guest in self.guests_with_routes(host) {
                let copies = site.guards.iter().filter_map(|it| it.for_guest(guest));
                guards.extend(copies.map(Arc::new));
            }
        }
        for number in ports {
            let entry_point = self.table.entry_points.entry(draft.entry.clone());
            entry_point
                .or_default()
                .guards
                .entry(*number)
                .or_default()
                .entry(host)
                .extend_from_slice(&guards);
        }
    }
}

impl<'a> Draft<'a> {
    /// Records a result's problem.
    pub(super) fn report<T>(&mut self, result: Result<T, Problem>) -> Option<T> {
        result.map_err(|it| self.problems.push(it)).ok()
    }

    fn finish(self) -> IngressOutcome {
        IngressOutcome {
            redirects_by_default: self.redirects_by_default && self.ports.contains(&HTTP),
            entry: self.entry,
            key: self.key.clone(),
            object: self.object.clone(),
            ports: self.ports,
            problems: self.problems,
        }
    }

    /// A host that only redirects to another is decrypted in spite of `ssl-passthrough`.
    fn is_passed_through(&self, site: &Site) -> bool {
        let has_backend = site.rules.iter().any(|it| !it.backends.is_empty());
        self.ingress.options.routing.is_passthrough && has_backend
    }

    /// A host, after the one that it is an alias of. The alias leads to the same backends, so the guards of both hold.
    fn with_original(&self, host: &'a str) -> Vec<&'a str> {
        let original = self.ingress.sites[host].alias_of.as_deref();
        let permitted = original.filter(|name| self.sites.iter().any(|it| it.0 == *name));
        permitted.into_iter().chain([host]).collect()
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
