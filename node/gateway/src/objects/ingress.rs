//! Ingresses as rules.

use std::sync::Arc;

use api::ingress::{Protection, is_controller_annotation, protections};
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::networking::v1 as networking;
use kube::{Resource as _, ResourceExt as _};
use reconcile::informer::Key;
use serde_json::json;

use super::Object;
use crate::guard::Guard;
use crate::rule::{BackendRef, Match, PathMatch, Rule, ServicePort};

#[derive(Debug)]
pub(crate) struct Ingress {
    pub(crate) reference: ObjectReference,
    /// `None` for the default class.
    pub(crate) class: Option<String>,
    /// With their host patterns.
    pub(crate) rules: Vec<(String, Arc<Rule>)>,
    /// Host patterns and the names of Secrets.
    pub(crate) tls: Vec<(Vec<String>, String)>,
    pub(crate) ignored_annotations: Vec<String>,
    /// The annotations that ask for a protection.
    pub(crate) protections: Vec<(String, Protection)>,
    /// With their host patterns. There are none without a protection.
    pub(crate) guards: Vec<(String, Arc<Guard>)>,
}

pub(crate) fn parse(ingress: networking::Ingress) -> Object<Ingress> {
    let (reference, namespace) = (
        ingress.object_ref(&()),
        ingress.namespace().unwrap_or_default(),
    );
    let annotations = ingress.annotations().iter();
    let asked = protections(annotations.map(|(key, value)| (key.as_str(), value.as_str())));
    let asked = asked.into_iter().map(|(key, it)| (key.to_owned(), it));
    let protections: Vec<_> = asked.collect();
    let mut ignored_annotations: Vec<String> = ingress.annotations().keys().cloned().collect();
    ignored_annotations.retain(|key| {
        is_controller_annotation(key) && protections.binary_search_by(|it| it.0.cmp(key)).is_err()
    });
    let annotated = ingress
        .annotations()
        .get("kubernetes.io/ingress.class")
        .cloned();
    let spec = ingress.spec.unwrap_or_default();
    let rule = |path, backend: &networking::IngressBackend, is_fallback| {
        Arc::new(Rule {
            matches: [Match {
                path,
                ..Match::default()
            }]
            .into(),
            backends: [backend_ref(&namespace, backend)].into(),
            is_single_label: true,
            is_fallback,
            ..Rule::default()
        })
    };
    let (mut rules, mut guards, mut hosts) = (Vec::new(), Vec::new(), vec![String::new()]);
    let mut add = |host: String, rule: Arc<Rule>, is_pattern: bool| {
        if !protections.is_empty() {
            guards.extend(Guard::new(&rule, is_pattern).map(|it| (host.clone(), Arc::new(it))));
        }
        rules.push((host, rule));
    };
    for by_host in spec.rules.into_iter().flatten() {
        let host = by_host.host.unwrap_or_default();
        for entry in by_host.http.into_iter().flat_map(|it| it.paths) {
            let path = entry.path.unwrap_or_default();
            let path = match entry.path_type.as_str() {
                "Exact" => PathMatch::Exact(path.into()),
                _ => PathMatch::prefix(&path),
            };
            let is_pattern = entry.path_type == "ImplementationSpecific";
            add(host.clone(), rule(path, &entry.backend, false), is_pattern);
        }
        hosts.push(host);
    }
    if let Some(backend) = &spec.default_backend {
        let fallback = rule(PathMatch::default(), backend, true);
        for host in hosts {
            add(host, fallback.clone(), false);
        }
    }
    let tls = spec.tls.into_iter().flatten().map(|tls| {
        let hosts = tls.hosts.filter(|it| !it.is_empty());
        (
            hosts.unwrap_or_else(|| vec![String::new()]),
            tls.secret_name.unwrap_or_default(),
        )
    });
    let parsed = Ingress {
        reference,
        class: spec.ingress_class_name.or(annotated),
        rules,
        tls: tls.collect(),
        ignored_annotations,
        protections,
        guards,
    };
    Object::new(ingress.metadata, &json!(ingress.status), parsed)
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
