//! Ingresses as rules. Annotations that have a counterpart in Gateway API become the same matches and filters.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use http::StatusCode;
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::networking::v1 as networking;
use kube::{Resource as _, ResourceExt as _};
use nginxcompat::{Effect, Finding, Options};
use reconcile::informer::Key;
use serde_json::json;

use super::{Object, Problem};
use crate::filter::{Filters, PathChange, Redirect};
use crate::guard::{Guard, PATTERN_CHARACTERS};
use crate::regexes::{self, Regexes};
use crate::rule::{ACME_PATH, BackendRef, Match, Owner, PathMatch, Rule, ServicePort};

/// Each is an Event.
const MAX_PROBLEMS: usize = 20;

#[derive(Debug)]
pub(crate) struct Ingress {
    pub(crate) reference: ObjectReference,
    /// `None` for the default class.
    pub(crate) class: Option<String>,
    pub(crate) has_address: bool,
    /// By host pattern.
    pub(crate) sites: BTreeMap<String, Site>,
    /// Host patterns, and the name of their Secret.
    pub(crate) tls: Vec<(Vec<String>, Option<String>)>,
    pub(crate) options: Arc<Options>,
    pub(crate) guests: Vec<String>,
    /// The most severe effect among the annotations that cannot be applied.
    pub(crate) effect: Effect,
    pub(crate) problems: Vec<Problem>,
}

/// An Ingress's rules for one host.
#[derive(Clone, Debug, Default)]
pub(crate) struct Site {
    pub(crate) rules: Vec<Arc<Rule>>,
    /// There are none without a protection or a limit.
    pub(crate) guards: Vec<Arc<Guard>>,
    /// The host of the spec from which an annotation has derived this one.
    pub(crate) alias_of: Option<String>,
}

struct Parser {
    ingress: Ingress,
    owner: Owner,
    regexes: Regexes,
}

impl Ingress {
    /// The names of the Secrets that it uses.
    pub(crate) fn secrets(&self) -> impl Iterator<Item = &String> {
        let (access, upstream) = (&self.options.access, &self.options.upstream);
        let annotated = [
            access.basic.as_ref().map(|it| &it.secret),
            access
                .client_certificate
                .as_ref()
                .and_then(|it| it.secret.as_ref()),
            upstream.tls.as_ref().and_then(|it| it.secret.as_ref()),
        ];
        self.tls
            .iter()
            .map(|it| it.1.as_ref())
            .chain(annotated)
            .flatten()
    }

    pub(crate) fn uses_config_maps(&self) -> bool {
        let auth = self.options.access.external.as_ref();
        self.options.response.headers.is_some() || auth.is_some_and(|it| it.headers.is_some())
    }
}

pub(crate) fn parse(mut object: networking::Ingress) -> Object<Ingress> {
    let (spec, status) = (object.spec.take().unwrap_or_default(), json!(object.status));
    let (owner, annotations) = (
        Owner::new("Ingress", &object.metadata),
        object.annotations(),
    );
    let pairs = annotations.iter().map(|it| (it.0.as_str(), it.1.as_str()));
    let (options, findings) = Options::parse(owner.namespace(), pairs);
    let tls = spec.tls.into_iter().flatten().map(|tls| {
        let hosts = tls.hosts.filter(|it| !it.is_empty());
        (
            hosts.unwrap_or_else(|| vec![String::new()]),
            tls.secret_name.filter(|it| !it.is_empty()),
        )
    });
    let guests = nginxcompat::permissions::guests(|key| annotations.get(key).map(String::as_str));
    let ingress = Ingress {
        reference: object.object_ref(&()),
        class: spec
            .ingress_class_name
            .or_else(|| annotations.get("kubernetes.io/ingress.class").cloned()),
        has_address: status.pointer("/loadBalancer/ingress/0").is_some(),
        sites: BTreeMap::new(),
        tls: tls.collect(),
        options: Arc::new(options),
        guests: guests.map(str::to_owned).collect(),
        effect: findings.first().map_or(Effect::Ignored, |it| it.effect),
        problems: findings.iter().take(MAX_PROBLEMS).map(problem).collect(),
    };
    let mut parser = Parser {
        ingress,
        owner,
        regexes: Regexes::default(),
    };
    let mut hosts = BTreeSet::new();
    let mut first = None;
    for by_host in spec.rules.into_iter().flatten() {
        let host = by_host.host.unwrap_or_default();
        parser.ingress.sites.entry(host.clone()).or_default();
        for entry in by_host.http.iter().flat_map(|it| &it.paths) {
            parser.add_path(&host, entry);
        }
        first.get_or_insert_with(|| host.clone());
        hosts.insert(host);
    }
    // As in ingress-nginx, the default backend serves other hosts only if the Ingress has no rules.
    if hosts.is_empty() {
        hosts.insert(String::new());
    }
    for host in &hosts {
        parser.add_host_rules(host, spec.default_backend.as_ref());
    }
    parser.add_server_snippet();
    parser.add_aliases(&first.unwrap_or_default());
    hosts.iter().for_each(|it| parser.add_www_redirect(it));
    parser.ingress.problems.truncate(MAX_PROBLEMS);
    Object::new(object.metadata, &status, parser.ingress)
}

impl Parser {
    fn add_path(&mut self, host: &str, entry: &networking::HTTPIngressPath) {
        let text = entry
            .path
            .as_deref()
            .filter(|it| !it.is_empty())
            .unwrap_or("/");
        let (path, rewrite) = match self.condition(text, entry.path_type == "Exact") {
            Ok(parsed) => parsed,
            Err(error) => {
                self.ingress
                    .problems
                    .push(Problem::new("InvalidPath", error.to_string()));
                if !self.is_protected() {
                    return;
                }
                // Its guard covers all that the expression might match.
                (PathMatch::prefix(text), None)
            }
        };
        let rule = self.rule(path, Some(&entry.backend), rewrite);
        self.add(host, rule, entry.path_type == "ImplementationSpecific");
    }

    fn condition(
        &self,
        text: &str,
        is_exact: bool,
    ) -> Result<(PathMatch, Option<PathChange>), regexes::Error> {
        let routing = &self.ingress.options.routing;
        let target = routing.rewrite.as_ref().filter(|it| it.as_str() != text);
        let literal = match is_exact {
            true => PathMatch::exact(text),
            false => PathMatch::prefix(text),
        };
        if !(routing.uses_regex || target.is_some()) || text.starts_with(ACME_PATH) {
            return Ok((literal, None));
        }
        let regex = self.regexes.compile_prefix(text)?;
        let rewrite = target.map(|it| PathChange::Template(regex.clone(), it.clone()));
        Ok(
            match text == "/" || (is_exact && !text.contains(PATTERN_CHARACTERS)) {
                true => (literal, rewrite),
                false => (PathMatch::Pattern(text.into(), regex), rewrite),
            },
        )
    }

    fn add_host_rules(&mut self, host: &str, default_backend: Option<&networking::IngressBackend>) {
        let has_no_paths = self
            .ingress
            .sites
            .get(host)
            .is_some_and(|it| it.rules.is_empty());
        if self.ingress.options.routing.app_root.is_some()
            && self.ingress.effect == Effect::Ignored
            && self.ingress.sites.contains_key(host)
        {
            self.add(
                host,
                self.rule(PathMatch::Exact("/".into()), None, None),
                false,
            );
        }
        if default_backend.is_some()
            || (has_no_paths && self.ingress.options.routing.redirect.is_some())
        {
            let rule = self.rule(PathMatch::default(), default_backend, None);
            self.add(
                host,
                Rule {
                    is_fallback: true,
                    ..rule
                },
                false,
            );
        }
    }

    /// Extends a server snippet to the requests for its hosts that no Ingress has a path for.
    fn add_server_snippet(&mut self) {
        let options = &self.ingress.options;
        let block = options.snippets.server.as_deref();
        let only_adjusts = block.is_some_and(|it| {
            it.steps.is_empty() && it.locations.is_empty() && !it.has_addresses()
        });
        if options.server_snippet_text().is_none() || only_adjusts {
            return;
        }
        let guards: Vec<_> = Guard::for_host(&self.owner, block)
            .into_iter()
            .map(Arc::new)
            .collect();
        let fallback = Arc::new(Rule {
            is_fallback: true,
            is_unpublished: true,
            ..self.rule(PathMatch::default(), None, None)
        });
        for (host, site) in self.ingress.sites.iter_mut().filter(|it| !it.0.is_empty()) {
            site.guards.extend_from_slice(&guards);
            // Below a wildcard, it would get the unmatched requests for other namespaces' hosts.
            if !host.starts_with('*') {
                site.rules.push(fallback.clone());
            }
        }
    }

    fn add_aliases(&mut self, host: &str) {
        let sites = &mut self.ingress.sites;
        for alias in &self.ingress.options.routing.aliases {
            if let Some(site) = sites.get(host).cloned() {
                sites.entry(alias.clone()).or_insert(Site {
                    alias_of: Some(host.to_owned()),
                    ..site
                });
            }
        }
    }

    fn add_www_redirect(&mut self, host: &str) {
        if !self.ingress.options.routing.redirects_www || host.is_empty() || host.starts_with('*') {
            return;
        }
        let mut rule = self.rule(PathMatch::default(), None, None);
        rule.filters.get_or_insert_default().redirect = Some(Redirect {
            status: StatusCode::PERMANENT_REDIRECT,
            is_https: None,
            host: Some(host.to_owned()),
            port: None,
            path: None,
        });
        let other = host
            .strip_prefix("www.")
            .map_or_else(|| format!("www.{host}"), str::to_owned);
        self.ingress.sites.entry(other).or_insert(Site {
            rules: vec![Arc::new(rule)],
            guards: Vec::new(),
            alias_of: Some(host.to_owned()),
        });
    }

    fn rule(
        &self,
        path: PathMatch,
        backend: Option<&networking::IngressBackend>,
        rewrite: Option<PathChange>,
    ) -> Rule {
        let upstream = &self.ingress.options.upstream;
        let filters = rewrite.map(|it| Filters {
            path: Some(it),
            ..Filters::default()
        });
        Rule {
            owner: self.owner.clone(),
            matches: [Match {
                path,
                ..Match::default()
            }]
            .into(),
            filters: filters.map(Box::new),
            backends: backend
                .iter()
                .map(|it| backend_ref(self.owner.namespace(), it))
                .collect(),
            is_grpc: upstream.is_grpc,
            is_single_label: true,
            ..Rule::default()
        }
    }

    fn add(&mut self, host: &str, rule: Rule, is_pattern: bool) {
        let is_protected = self.is_protected();
        let site = self.ingress.sites.entry(host.to_owned()).or_default();
        if is_protected || self.ingress.options.limits.is_set() {
            site.guards
                .extend(Guard::new(&rule, is_pattern && is_protected).map(Arc::new));
        }
        site.rules.push(Arc::new(rule));
    }

    fn is_protected(&self) -> bool {
        self.ingress.effect != Effect::Ignored || self.ingress.options.is_restricted()
    }
}

fn problem(finding: &Finding) -> Problem {
    let reason = match (finding.effect, finding.expected) {
        (Effect::Ignored, None) => "AnnotationsIgnored",
        (Effect::Ignored, Some(_)) => "InvalidAnnotation",
        _ => "ProtectionNotEnforced",
    };
    Problem::new(reason, finding.to_string())
}

fn backend_ref(namespace: &str, backend: &networking::IngressBackend) -> BackendRef {
    let service = backend.service.as_ref();
    let port = service.and_then(|it| it.port.clone()).unwrap_or_default();
    BackendRef {
        service: service.map(|it| Key {
            namespace: namespace.to_owned(),
            name: it.name.clone(),
        }),
        port: match port.name.filter(|it| !it.is_empty()) {
            Some(name) => ServicePort::Name(name),
            None => ServicePort::Number(port.number.unwrap_or_default()),
        },
        weight: 1,
        filters: None,
    }
}
