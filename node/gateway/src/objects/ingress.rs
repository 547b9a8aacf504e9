//! Ingresses as rules.

use std::sync::Arc;

use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::networking::v1 as networking;
use kube::{Resource as _, ResourceExt as _};
use reconcile::informer::Key;
use serde_json::json;

use super::Object;
use crate::rule::{BackendRef, Match, PathMatch, Rule, ServicePort};

/// The prefixes of other controllers' annotations, some of which restrict access.
const FOREIGN_ANNOTATIONS: [&str; 3] = [
    "nginx.ingress.kubernetes.io/",
    "traefik.ingress.kubernetes.io/",
    "ingress.kubernetes.io/",
];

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
}

pub(crate) fn parse(ingress: networking::Ingress) -> Object<Ingress> {
    let (reference, namespace) = (
        ingress.object_ref(&()),
        ingress.namespace().unwrap_or_default(),
    );
    let mut ignored_annotations: Vec<String> = ingress.annotations().keys().cloned().collect();
    ignored_annotations.retain(|key| FOREIGN_ANNOTATIONS.iter().any(|it| key.starts_with(it)));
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
    let (mut rules, mut hosts) = (Vec::new(), vec![String::new()]);
    for by_host in spec.rules.into_iter().flatten() {
        let host = by_host.host.unwrap_or_default();
        for entry in by_host.http.into_iter().flat_map(|it| it.paths) {
            let path = entry.path.unwrap_or_default();
            let path = match entry.path_type.as_str() {
                "Exact" => PathMatch::Exact(path.into()),
                _ => PathMatch::prefix(&path),
            };
            rules.push((host.clone(), rule(path, &entry.backend, false)));
        }
        hosts.push(host);
    }
    if let Some(backend) = &spec.default_backend {
        let fallback = rule(PathMatch::default(), backend, true);
        rules.extend(hosts.into_iter().map(|host| (host, fallback.clone())));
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
