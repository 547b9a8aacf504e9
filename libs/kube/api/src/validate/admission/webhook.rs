//! ValidatingWebhookConfiguration and MutatingWebhookConfiguration validation.

use serde_json::Value;

use super::expression::{self, Compiler};
use super::{one_of, rule};
use crate::status::field::{Error, Path};
use crate::status::text::quote;
use crate::unstructured::{int, is_set, items, text};
use crate::validate::meta::{invalid_each, lenient_selector, selector};
use crate::validate::name;

/// The supported versions of `AdmissionReview` and `ConversionReview`.
const VERSIONS: [&str; 2] = ["v1", "v1beta1"];
const NO_SIDE_EFFECTS: [&str; 2] = ["None", "NoneOnDryRun"];
const SELECTORS: [&str; 2] = ["namespaceSelector", "objectSelector"];

/// Validates a webhook configuration; `old` is null on create. Violations that `old` already had are tolerated.
pub(super) fn check(
    object: &Value,
    old: &Value,
    mutates: bool,
    compiler: &mut dyn Compiler,
    errors: &mut Vec<Error>,
) {
    let (hooks, before) = (items(&object["webhooks"]), items(&old["webhooks"]));
    let has_invalid = |hook: &Value| {
        SELECTORS
            .iter()
            .any(|field| !selector(&hook[*field], &Path::EMPTY).is_empty())
    };
    let had = Tolerated {
        effects: before
            .iter()
            .any(|hook| !NO_SIDE_EFFECTS.contains(&text(&hook["sideEffects"]))),
        values: before.iter().any(has_invalid),
        versions: before
            .iter()
            .any(|hook| has_only_unknown(&hook["admissionReviewVersions"])),
        conditions: is_set(old)
            && before.len() == hooks.len()
            && before
                .iter()
                .zip(hooks)
                .all(|(a, b)| a["matchConditions"] == b["matchConditions"]),
    };
    let is_duplicate = |list: &[Value], at: usize| {
        list[..at]
            .iter()
            .any(|other| other["name"] == list[at]["name"])
    };
    let had_duplicates = (0..before.len()).any(|at| is_duplicate(before, at));
    let path = Path::new("webhooks");
    for (at, hook) in hooks.iter().enumerate() {
        let path = path.index(at);
        one(hook, &had, mutates, &path, errors);
        if !had.conditions {
            expression::conditions(hook, &path, compiler, errors);
        }
        versions(
            &hook["admissionReviewVersions"],
            had.versions,
            &path.child("admissionReviewVersions"),
            errors,
        );
        let name = text(&hook["name"]);
        if !had_duplicates && !name.is_empty() && is_duplicate(hooks, at) {
            errors.push(Error::duplicate(&path.child("name"), name));
        }
    }
}

/// Whether a list of review versions has some, but no supported one.
pub(crate) fn has_only_unknown(versions: &Value) -> bool {
    let versions = items(versions);
    !versions.is_empty() && !versions.iter().any(|one| VERSIONS.contains(&text(one)))
}

/// The violations that the old configuration already had.
struct Tolerated {
    effects: bool,
    values: bool,
    versions: bool,
    conditions: bool,
}

fn one(hook: &Value, had: &Tolerated, mutates: bool, path: &Path<'_>, errors: &mut Vec<Error>) {
    full_name(text(&hook["name"]), &path.child("name"), errors);
    let at = path.child("rules");
    for (index, one) in items(&hook["rules"]).iter().enumerate() {
        rule::check(one, &at.index(index), errors);
    }
    one_of(hook, "failurePolicy", &["Fail", "Ignore"], path, errors);
    one_of(hook, "matchPolicy", &["Equivalent", "Exact"], path, errors);
    let effects: &[&str] = if had.effects {
        &["None", "NoneOnDryRun", "Some", "Unknown"]
    } else {
        &NO_SIDE_EFFECTS
    };
    if !is_set(&hook["sideEffects"]) {
        let detail = format!("must specify one of {}", effects.join(", "));
        errors.push(Error::required(&path.child("sideEffects"), detail));
    }
    one_of(hook, "sideEffects", effects, path, errors);
    let timeout = &hook["timeoutSeconds"];
    if is_set(timeout) && !(1..=30).contains(&int(timeout)) {
        let detail = "the timeout value must be between 1 and 30 seconds";
        errors.push(Error::invalid(
            &path.child("timeoutSeconds"),
            int(timeout),
            detail,
        ));
    }
    for field in SELECTORS {
        let validate = if had.values {
            lenient_selector
        } else {
            selector
        };
        errors.extend(validate(&hook[field], &path.child(field)));
    }
    if mutates {
        one_of(
            hook,
            "reinvocationPolicy",
            &["IfNeeded", "Never"],
            path,
            errors,
        );
    }
    client(&hook["clientConfig"], &path.child("clientConfig"), errors);
}

/// Requires a domain with at least three labels.
fn full_name(name: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    let problems = name::subdomain(name);
    if name.is_empty() {
        errors.push(Error::required(path, ""));
    } else if !problems.is_empty() {
        errors.push(Error::invalid(path, name, problems.join(",")));
    } else if name.split('.').count() < 3 {
        let detail = "should be a domain with at least three segments separated by dots";
        errors.push(Error::invalid(path, name, detail));
    }
}

pub(crate) fn versions(
    versions: &Value,
    had_unknown: bool,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    let list: Vec<&str> = items(versions).iter().map(text).collect();
    let known = VERSIONS.join(", ");
    if list.is_empty() {
        errors.push(Error::required(
            path,
            format!("must specify one of {known}"),
        ));
        return;
    }
    for (at, one) in list.iter().enumerate() {
        let path = path.index(at);
        if list[..at].contains(one) {
            errors.push(Error::invalid(&path, *one, "duplicate version"));
        } else {
            errors.extend(invalid_each(name::label_1035(one), &path, one));
        }
    }
    if !had_unknown && !list.iter().any(|one| VERSIONS.contains(one)) {
        let detail = format!("must include at least one of {known}");
        errors.push(Error::invalid(path, versions.clone(), detail));
    }
}

/// Validates `clientConfig`: a URL or a Service.
pub(crate) fn client(config: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let service = &config["service"];
    match (config["url"].as_str(), is_set(service)) {
        (Some(address), false) => url(address, &path.child("url"), errors),
        (None, true) => of_service(service, &path.child("service"), errors),
        _ => errors.push(Error::required(
            path,
            "exactly one of url or service is required",
        )),
    }
}

fn url(address: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    const FORM: &str = "; desired format: https://host[/path]";
    let whole = address;
    let (address, fragment) = address.split_once('#').unwrap_or((address, ""));
    let (address, query) = address.split_once('?').unwrap_or((address, ""));
    let is_scheme = |scheme: &&str| {
        scheme.starts_with(|c: char| c.is_ascii_alphabetic())
            && scheme
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c))
    };
    let found = address
        .split_once(':')
        .filter(|(scheme, _)| is_scheme(scheme));
    let (scheme, rest) = found.unwrap_or(("", address));
    let path_of = rest
        .strip_prefix("//")
        .map_or(rest, |rest| rest.find('/').map_or("", |at| &rest[at..]));
    let has_colon = found.is_none()
        && address
            .split('/')
            .next()
            .is_some_and(|first| first.contains(':'));
    let malformed = if address.starts_with(':') {
        Some("missing protocol scheme".to_owned())
    } else if has_colon {
        Some("first path segment in URL cannot contain colon".to_owned())
    } else {
        invalid_escape(path_of).map(|escape| format!("invalid URL escape {}", quote(escape)))
    };
    if let Some(reason) = malformed {
        let whole = quote(
            whole
                .strip_suffix(fragment)
                .unwrap_or(whole)
                .trim_end_matches('#'),
        );
        let reason = format!("parse {whole}: {reason}");
        errors.push(Error::required(
            path,
            format!("url must be a valid URL: {reason}{FORM}"),
        ));
        return;
    }
    let authority = rest.strip_prefix("//").unwrap_or_default();
    let authority = authority.split('/').next().unwrap_or_default();
    let (user, host) = authority
        .rsplit_once('@')
        .map_or((None, authority), |(user, host)| (Some(user), host));
    if scheme.to_lowercase() != "https" {
        let detail = format!("'https' is the only allowed URL scheme{FORM}");
        errors.push(Error::invalid(path, scheme.to_lowercase(), detail));
    }
    if host.is_empty() {
        errors.push(Error::invalid(
            path,
            "",
            format!("host must be specified{FORM}"),
        ));
    }
    let others = [
        (user, "user information is not permitted in the URL"),
        (
            Some(fragment).filter(|it| !it.is_empty()),
            "fragments are not permitted in the URL",
        ),
        (
            Some(query).filter(|it| !it.is_empty()),
            "query parameters are not permitted in the URL",
        ),
    ];
    for (given, detail) in others {
        errors.extend(given.map(|given| Error::invalid(path, given, detail)));
    }
}

/// The first malformed percent escape.
fn invalid_escape(path: &str) -> Option<&str> {
    let is_valid = |rest: &str| {
        let digits = rest.as_bytes().get(1..3);
        digits.is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit))
    };
    let (at, _) = path
        .match_indices('%')
        .find(|(at, _)| !is_valid(&path[*at..]))?;
    let end = (at + 3).min(path.len());
    path.get(at..end).or(path.get(at..=at))
}

fn of_service(service: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    // Kubernetes swaps the two field names in its errors.
    for (field, reported) in [("namespace", "name"), ("name", "namespace")] {
        if text(&service[field]).is_empty() {
            errors.push(Error::required(&path.child(reported), ""));
        }
    }
    let port = int(&service["port"]);
    let reject = name::port(port);
    if !reject.is_empty() {
        let detail = format!("port is not valid: {}", reject.join(", "));
        errors.push(Error::invalid(&path.child("port"), port, detail));
    }
    let (target, at) = (text(&service["path"]), path.child("path"));
    let mut reject = |detail: String| errors.push(Error::invalid(&at, target, detail));
    match target {
        "" | "/" => return,
        "//" => return reject("segment[0] may not be empty".to_owned()),
        _ if !target.starts_with('/') => reject("must start with a '/'".to_owned()),
        _ => {}
    }
    // Kubernetes leaves out the first byte, whatever it is.
    let first = target.chars().next().filter(char::is_ascii);
    let rest = &target[first.map_or(0, char::len_utf8)..];
    for (at, step) in rest
        .strip_suffix('/')
        .unwrap_or(rest)
        .split('/')
        .enumerate()
    {
        if step.is_empty() {
            reject(format!("segment[{at}] may not be empty"));
            continue;
        }
        for reason in name::subdomain(step) {
            reject(format!("segment[{at}]: {reason}"));
        }
    }
}
