//! CRD validation, with the same messages as Kubernetes.
//!
//! Kubernetes moves what all versions have in common to the top of the spec before it validates. So errors in a shared
//! schema have the path `spec.validation`, shared subresources `spec.subresources`, and so on; otherwise the path is
//! `spec.versions[0].schema`.

pub(in crate::crd) mod approval;
mod conversion;
mod defaults;
mod labels;
mod names;
mod open_api;
mod rules;
mod shown;
pub(in crate::crd) mod structural;
mod version;

use serde_json::Value;

pub(super) use conversion::has_valid_ca;
pub(super) use labels::label_1035;
pub use rules::RuleChecker;
pub use shown::show_rule;

use crate::status::field::{Error, Path};
use crate::unstructured::{items, text};
use crate::validate::{meta, name};

/// Validates a CRD like [`validate_definition_with`], but does not compile its CEL rules.
#[must_use]
pub fn validate_definition(new: &Value, old: Option<&Value>) -> Vec<Error> {
    validate_definition_with(new, old, &mut rules::Unchecked)
}

/// Validates a prepared CRD on create or update, except for the metadata of an update. A kube-apiserver may
/// have stored a CRD whose schema is not structural, so versions are checked only when they change, or it could not
/// even be deleted.
#[must_use]
pub fn validate_definition_with(
    new: &Value,
    old: Option<&Value>,
    rules: &mut dyn RuleChecker,
) -> Vec<Error> {
    let mut errors = Vec::new();
    if old.is_none() {
        create_metadata(new, &mut errors);
    }
    let spec = &new["spec"];
    let path = Path::new("spec");
    group_and_scope(spec, &path, &mut errors);
    let is_changed = |field: &str| old.is_none_or(|old| old["spec"][field] != spec[field]);
    if is_changed("versions") || is_changed("preserveUnknownFields") {
        version::all(spec, &path, rules, &mut errors);
    }
    names::check(&spec["names"], &path.child("names"), &mut errors);
    conversion::check(new, old, &path.child("conversion"), &mut errors);
    if let Some(old) = old {
        immutable(new, old, &path, &mut errors);
    }
    stored_versions(new, &mut errors);
    approval::check(new, old, &mut errors);
    let kept = old.is_some_and(|old| old["spec"]["preserveUnknownFields"] == true);
    if spec["preserveUnknownFields"] == true && !kept {
        let detail = "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in \
                      spec.versions[*].schema instead";
        let path = path.child("preserveUnknownFields");
        errors.push(Error::invalid(&path, true, detail));
    }
    errors
}

/// Validates the status of a CRD that is written through its subresource.
#[must_use]
pub fn validate_definition_status(new: &Value) -> Vec<Error> {
    let mut errors = Vec::new();
    names::formats(
        &new["status"]["acceptedNames"],
        &Path::new("status.acceptedNames"),
        &mut errors,
    );
    errors
}

fn create_metadata(new: &Value, errors: &mut Vec<Error>) {
    let (metadata, spec) = (&new["metadata"], &new["spec"]);
    errors.extend(meta::create(
        metadata,
        false,
        name::is_subdomain_name,
        &Path::new("metadata"),
    ));
    let expected = format!(
        "{}.{}",
        text(&spec["names"]["plural"]),
        text(&spec["group"])
    );
    // Each of these follows the other errors of its field.
    for (field, earlier) in [("generateName", 1), ("name", 2)] {
        let name = text(&metadata[field]);
        if !name.is_empty() && name != expected {
            let earlier = &["metadata.generateName", "metadata.name"][..earlier];
            let at = errors
                .iter()
                .take_while(|it| earlier.contains(&it.path.as_str()))
                .count();
            let detail = r#"must be spec.names.plural+"."+spec.group"#;
            errors.insert(
                at,
                Error::invalid(&Path::new("metadata").child(field), name, detail),
            );
        }
    }
}

fn group_and_scope(spec: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let group = text(&spec["group"]);
    let at = path.child("group");
    let problems = name::subdomain(group);
    if group.is_empty() {
        errors.push(Error::required(&at, ""));
    } else if !problems.is_empty() {
        errors.push(Error::invalid(&at, group, problems.join(",")));
    } else if !group.contains('.') {
        let detail = "should be a domain with at least one dot";
        errors.push(Error::invalid(&at, group, detail));
    }
    let scope = text(&spec["scope"]);
    let at = path.child("scope");
    match scope {
        "" => errors.push(Error::required(&at, "")),
        "Cluster" | "Namespaced" => {}
        scope => errors.push(Error::not_supported(&at, scope, ["Cluster", "Namespaced"])),
    }
}

fn is_established(definition: &Value) -> bool {
    let mut conditions = items(&definition["status"]["conditions"]).iter();
    conditions.any(|it| it["type"] == "Established" && it["status"] == "True")
}

fn immutable(new: &Value, old: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let established = is_established(old);
    let names = path.child("names");
    let fields = [
        (path.child("scope"), "/spec/scope", established),
        (names.child("kind"), "/spec/names/kind", established),
        (path.child("group"), "/spec/group", true),
        (names.child("plural"), "/spec/names/plural", true),
    ];
    for (path, pointer, fixed) in fields {
        let value = |of: &Value| of.pointer(pointer).map(text).unwrap_or_default().to_owned();
        let (before, after) = (value(old), value(new));
        if fixed && before != after {
            errors.push(Error::invalid(&path, after, "field is immutable"));
        }
    }
}

fn stored_versions(new: &Value, errors: &mut Vec<Error>) {
    let path = Path::new("status.storedVersions");
    let list = &new["status"]["storedVersions"];
    let stored = items(list);
    if stored.is_empty() {
        let detail = "must have at least one stored version";
        errors.push(Error::invalid(&path, list.clone(), detail));
        return;
    }
    let versions = items(&new["spec"]["versions"]);
    for (at, version) in versions.iter().enumerate() {
        // A repeated name counts as stored only once.
        let is_repeated = || {
            versions[..at]
                .iter()
                .any(|it| it["name"] == version["name"])
        };
        if version["storage"] == true && (!stored.contains(&version["name"]) || is_repeated()) {
            let detail = format!("must have the storage version {}", text(&version["name"]));
            errors.push(Error::invalid(&path, list.clone(), detail));
        }
    }
    for (at, name) in stored.iter().enumerate() {
        if !versions.iter().any(|it| it["name"] == *name) {
            let shown = text(name);
            let detail = format!(
                "missing from spec.versions; {shown} was previously a storage version, and must remain in \
                 spec.versions until a storage migration ensures no data remains persisted in {shown} and \
                 removes {shown} from status.storedVersions"
            );
            errors.push(Error::invalid(&path.index(at), shown, detail));
        }
    }
}

#[cfg(test)]
mod tests;
