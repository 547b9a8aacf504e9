//! HTTPRoutes, GRPCRoutes and TLSRoutes as rules.

use std::sync::Arc;
use std::time::Duration;

use http::HeaderName;
use kube::api::DynamicObject;
use reconcile::call::{array, text};
use reconcile::informer::Key;
use serde::Deserialize as _;
use serde_json::Value;

use super::filters::{self, RuleError};
use super::{Object, Reference};
use crate::GROUP;
use crate::host::intersect;
use crate::regexes::Regexes;
use crate::rule::{BackendRef, Match, Owner, PathMatch, Pattern, Rule, ServicePort};

/// Kong attaches authentication and address lists to a route by this annotation, where others use a filter.
const KONG_PLUGINS: &str = "konghq.com/plugins";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RouteKind {
    Http,
    Grpc,
    Tls,
}

impl RouteKind {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Http => "HTTPRoute",
            Self::Grpc => "GRPCRoute",
            Self::Tls => "TLSRoute",
        }
    }

    pub(crate) fn plural(self) -> &'static str {
        match self {
            Self::Http => "httproutes",
            Self::Grpc => "grpcroutes",
            Self::Tls => "tlsroutes",
        }
    }
}

#[derive(Debug)]
pub(crate) struct Route {
    pub(crate) kind: RouteKind,
    /// The version of the API in which it was read.
    pub(crate) version: Box<str>,
    pub(crate) parents: Box<[Parent]>,
    pub(crate) hostnames: Box<[Box<str>]>,
    pub(crate) rules: Result<Box<[Arc<Rule>]>, RouteError>,
    /// Why some of its rules respond with 500.
    pub(crate) closure: Option<String>,
}

/// Why a route is not accepted.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RouteError {
    #[error("spec.rules[{0}]: {1}")]
    Rule(usize, RuleError),
    #[error("a TLSRoute must have one rule, with all its backendRefs")]
    TlsRules,
}

/// A reference to a Gateway.
#[derive(Debug)]
pub(crate) struct Parent {
    pub(crate) gateway: Key,
    pub(crate) section: Option<String>,
    pub(crate) port: Option<u64>,
    /// As it was written, for the status.
    pub(crate) json: Box<str>,
}

impl Route {
    /// Its host patterns that a listener with this hostname can get requests for.
    pub(crate) fn hosts_on(&self, listener: &str) -> impl Iterator<Item = &str> {
        let hosts = self.hostnames.iter().map(AsRef::as_ref);
        hosts
            .chain(self.hostnames.is_empty().then_some(""))
            .filter(move |host| intersect(host, listener))
    }
}

pub(crate) fn parse_http(object: DynamicObject) -> Object<Route> {
    parse(object, RouteKind::Http)
}

pub(crate) fn parse_grpc(object: DynamicObject) -> Object<Route> {
    parse(object, RouteKind::Grpc)
}

pub(crate) fn parse_tls(object: DynamicObject) -> Object<Route> {
    parse(object, RouteKind::Tls)
}

fn parse(object: DynamicObject, kind: RouteKind) -> Object<Route> {
    let namespace = object.metadata.namespace.as_deref().unwrap_or_default();
    let spec = &object.data["spec"];
    let parents = array(spec, "/parentRefs").iter().filter_map(|parent| {
        let reference = Reference::deserialize(parent)
            .ok()
            .filter(|it| it.is(GROUP, "Gateway"))?;
        Some(Parent {
            gateway: reference.key(namespace),
            section: parent["sectionName"].as_str().map(str::to_owned),
            port: parent["port"].as_u64(),
            json: parent.to_string().into(),
        })
    });
    let regexes = &Regexes::default();
    let annotations = object.metadata.annotations.as_ref();
    let has_plugins = annotations
        .and_then(|it| it.get(KONG_PLUGINS))
        .is_some_and(|it| !it.trim().is_empty());
    let mut closure = None;
    let rules = array(spec, "/rules").iter().enumerate().map(|(index, it)| {
        // Without its rule, a request for /admin would go to the rule for / of another route.
        let guard = unknown_guard(it).map(|filter| format!("spec.rules[{index}]: filter {filter}"));
        let guard = guard.or_else(|| has_plugins.then(|| format!("The annotation {KONG_PLUGINS}")));
        let closed = guard
            .is_some()
            .then(|| serde_json::json!({"matches": it["matches"]}));
        closure = closure.take().or(guard.map(|it| {
            format!("{it} may restrict access, and is not supported, so requests get 500")
        }));
        let it = closed.as_ref().unwrap_or(it);
        let owner = Owner::new(kind.name(), &object.metadata);
        let parsed = rule(it, kind, namespace, regexes).map(|it| Arc::new(Rule { owner, ..it }));
        parsed.map_err(|cause| RouteError::Rule(index, cause))
    });
    let version = object
        .types
        .as_ref()
        .and_then(|it| it.api_version.split_once('/'));
    let mut route = Route {
        kind,
        version: version.map_or("v1", |it| it.1).into(),
        parents: parents.collect(),
        hostnames: array(spec, "/hostnames")
            .iter()
            .map(|it| text(it, "").into())
            .collect(),
        rules: rules.collect(),
        closure,
    };
    if kind == RouteKind::Tls && array(spec, "/rules").len() != 1 {
        route.rules = Err(RouteError::TlsRules);
    }
    Object::new(object.metadata, &object.data["status"], route)
}

/// The type of a filter of a rule, or of its backends, that may stand for authentication.
fn unknown_guard(rule: &Value) -> Option<&str> {
    let filters = array(rule, "/backendRefs")
        .iter()
        .chain([rule])
        .flat_map(|it| array(it, "/filters"));
    filters
        .map(|it| text(it, "/type"))
        .find(|it| matches!(*it, "ExtensionRef" | "ExternalAuth"))
}

fn rule(
    rule: &Value,
    kind: RouteKind,
    namespace: &str,
    regexes: &Regexes,
) -> Result<Rule, RuleError> {
    if let Some(field) = ["retry", "sessionPersistence"]
        .into_iter()
        .find(|it| rule.get(*it).is_some())
    {
        return Err(RuleError::Field(field));
    }
    let matches = match array(rule, "/matches") {
        [] => &[Value::Null],
        given => given,
    };
    let backend = |backend: &Value| {
        let reference = Reference::deserialize(backend).unwrap_or_default();
        let number = |field: &str| {
            backend[field]
                .as_u64()
                .and_then(|it| u32::try_from(it).ok())
        };
        Ok(BackendRef {
            service: reference
                .is("", "Service")
                .then(|| reference.key(namespace)),
            port: ServicePort::Number(number("port").unwrap_or_default().cast_signed()),
            weight: number("weight").unwrap_or(1),
            filters: filters::parse(array(backend, "/filters"))?,
        })
    };
    let timeouts = ["/timeouts/request", "/timeouts/backendRequest"].map(|it| text(rule, it));
    let timeouts = timeouts
        .iter()
        .filter_map(|it| gocompat::duration::parse_non_negative(it).ok());
    Ok(Rule {
        matches: matches
            .iter()
            .map(|it| condition(it, kind, regexes))
            .collect::<Result<_, _>>()?,
        filters: filters::parse(array(rule, "/filters"))?,
        backends: array(rule, "/backendRefs")
            .iter()
            .map(backend)
            .collect::<Result<_, RuleError>>()?,
        timeout: timeouts.filter(|it| *it != Duration::ZERO).min(),
        is_grpc: kind == RouteKind::Grpc,
        ..Rule::default()
    })
}

fn condition(condition: &Value, kind: RouteKind, regexes: &Regexes) -> Result<Match, RuleError> {
    let header = |it: &Value| {
        Ok((
            filters::header_name(text(it, "/name"))?,
            pattern(it, regexes)?,
        ))
    };
    let parameter = |it: &Value| Ok((text(it, "/name").to_owned(), pattern(it, regexes)?));
    let method = condition["method"].as_str();
    let headers: Result<Box<[(HeaderName, Pattern)]>, RuleError> =
        array(condition, "/headers").iter().map(header).collect();
    Ok(Match {
        path: match kind {
            RouteKind::Http => http_path(&condition["path"], regexes)?,
            RouteKind::Tls => PathMatch::default(),
            RouteKind::Grpc => grpc_path(&condition["method"], regexes)?,
        },
        method: method
            .map(|it| {
                it.parse()
                    .map_err(|_| RuleError::Invalid("method", it.to_owned()))
            })
            .transpose()?,
        headers: headers?,
        query: array(condition, "/queryParams")
            .iter()
            .map(parameter)
            .collect::<Result<_, RuleError>>()?,
    })
}

fn http_path(path: &Value, regexes: &Regexes) -> Result<PathMatch, RuleError> {
    let value = text(path, "/value");
    match text(path, "/type") {
        "" | "PathPrefix" => Ok(PathMatch::prefix(value)),
        "Exact" => Ok(PathMatch::exact(value)),
        "RegularExpression" => Ok(PathMatch::Regex(regexes.compile(value)?)),
        other => Err(RuleError::Unsupported("path type", other.to_owned())),
    }
}

fn grpc_path(method: &Value, regexes: &Regexes) -> Result<PathMatch, RuleError> {
    let is_regex = text(method, "/type") == "RegularExpression";
    Ok(match (text(method, "/service"), text(method, "/method")) {
        ("", "") => PathMatch::default(),
        (service, name) if is_regex || service.is_empty() => {
            let part = |given: &str| match given {
                "" => Ok("[^/]+".to_owned()),
                _ if is_regex => regexes.compile(given).map(|_| {
                    given
                        .trim_start_matches('^')
                        .trim_end_matches('$')
                        .to_owned()
                }),
                _ => Ok(regex::escape(given)),
            };
            PathMatch::Regex(regexes.compile(&format!(
                "/(?:{})/(?:{})",
                part(service)?,
                part(name)?
            ))?)
        }
        (service, "") => PathMatch::prefix(&format!("/{service}")),
        (service, name) => PathMatch::Exact(format!("/{service}/{name}").into()),
    })
}

fn pattern(condition: &Value, regexes: &Regexes) -> Result<Pattern, RuleError> {
    let value = text(condition, "/value");
    match text(condition, "/type") {
        "" | "Exact" => Ok(Pattern::Exact(value.to_owned())),
        "RegularExpression" => Ok(Pattern::Regex(regexes.compile(value)?)),
        other => Err(RuleError::Unsupported("match type", other.to_owned())),
    }
}
