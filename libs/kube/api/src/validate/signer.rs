//! Validation of certificate signer names and ClusterTrustBundle names (`core/validation/names.go`).

use serde_json::Value;

use super::bound::is_full;
use super::meta::{ANNOTATIONS, invalid_each};
use super::name;
use crate::status::field::{Error, Path};
use crate::status::text::quote;
use crate::unstructured::{map, text};

/// Whether a signer is Kubernetes' own.
pub(super) fn is_kubernetes_signer(signer: &str) -> bool {
    let host = signer.split('/').next().unwrap_or_default();
    host == "kubernetes.io" || host.ends_with(".kubernetes.io")
}

/// A domain and a path: `example.com/name`.
pub(super) fn check(signer: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    if signer.is_empty() {
        errors.push(Error::required(path, ""));
        return;
    }
    let Some((domain, rest)) = signer
        .split_once('/')
        .filter(|(_, rest)| !rest.contains('/'))
    else {
        let detail =
            "must be a fully qualified domain and path of the form 'example.com/signer-name'";
        errors.push(Error::invalid(path, signer, detail));
        return;
    };
    if domain.len() > 253 {
        errors.push(Error::too_long(path, 253));
    }
    errors.extend(first_invalid(domain, name::label, path));
    if !domain.contains('.') {
        let detail = "should be a domain with at least two segments separated by dots";
        errors.push(Error::invalid(path, domain, detail));
    }
    errors.extend(first_invalid(rest, name::subdomain, path));
    if signer.len() > 571 {
        errors.push(Error::too_long(path, 571));
    }
}

/// The errors of the first invalid segment.
fn first_invalid(of: &str, rule: fn(&str) -> Vec<String>, path: &Path<'_>) -> Vec<Error> {
    let parts = of.split('.').map(|part| (part, rule(part)));
    let found = parts.into_iter().find(|(_, problems)| !problems.is_empty());
    let (part, problems) = found.unwrap_or_default();
    let problems = problems.into_iter();
    let problems = problems.map(|reason| format!("validating label {}: {reason}", quote(part)));
    invalid_each(problems.collect(), path, of)
}

/// Validates a reference to a ClusterTrustBundle. The text before the last colon is its signer.
pub(super) fn bundle(name: &str) -> Vec<String> {
    match name.rsplit_once(':') {
        Some((signer, rest)) if !signer.is_empty() => name::subdomain(rest),
        _ => bundle_of("", name),
    }
}

/// Validates the name of a ClusterTrustBundle, which must start with its signer.
pub(super) fn bundle_of(signer: &str, name: &str) -> Vec<String> {
    if signer.is_empty() {
        if name.contains(':') {
            let text = "ClusterTrustBundle without signer name must not have \":\" in its name";
            return vec![text.to_owned()];
        }
        return name::subdomain(name);
    }
    let start = format!("{}:", signer.replace('/', ":"));
    match name.strip_prefix(&start) {
        Some(rest) => name::subdomain(rest),
        None => vec![format!(
            "ClusterTrustBundle for signerName {signer} must be named with prefix {start}"
        )],
    }
}

/// Validates the annotations that a pod passes to a signer, whose keys need a domain.
pub(super) fn user_annotations(annotations: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    for key in map(annotations).map(|(key, _)| key.to_lowercase()) {
        if is_full(errors) {
            break;
        }
        let mut reasons = name::qualified(&key);
        if key.is_empty() {
            errors.push(Error::required(path, ""));
            continue;
        }
        if reasons.is_empty() && !key.contains('/') {
            reasons.push("must be a domain-prefixed key (such as \"acme.io/foo\")".to_owned());
        }
        errors.extend(invalid_each(reasons, path, &key));
    }
    let size: usize = map(annotations)
        .map(|(key, value)| key.len() + text(value).len())
        .sum();
    if size > ANNOTATIONS {
        errors.push(Error::too_long(path, ANNOTATIONS));
    }
}
