//! Validation of Secret, ConfigMap, Downward API and projected volumes.

use std::collections::HashSet;

use serde_json::Value;

use super::volume::mode;
use super::{SPEC, before, downward};
use crate::status::field::{Error, Path};
use crate::unstructured::{int, is_set, items, text};
use crate::validate::meta::{invalid_each, selector};
use crate::validate::shown::shown;
use crate::validate::volume::path::{local, no_backsteps};
use crate::validate::{name, signer};

/// The minimum lifetime of a pod certificate, in seconds.
const EXPIRATION_MIN: i64 = 3600;
/// The maximum lifetimes for Kubernetes' own signers and for others.
const EXPIRATION_MAX: (i64, i64) = (24 * 3600, 91 * 24 * 3600);

pub(super) fn secret(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    of_keys(source, "secretName", path, errors);
}

pub(super) fn config_map(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    of_keys(source, "name", path, errors);
}

fn of_keys(source: &Value, name: &str, path: &Path<'_>, errors: &mut Vec<Error>) {
    if text(&source[name]).is_empty() {
        errors.push(Error::required(&path.child(name), ""));
    }
    mode(source, "defaultMode", path, errors);
    let path = path.child("items");
    for (at, item) in items(&source["items"]).iter().enumerate() {
        key(item, &path.index(at), errors);
    }
}

/// Validates a `KeyToPath`.
fn key(item: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    for field in ["key", "path"] {
        if text(&item[field]).is_empty() {
            errors.push(Error::required(&path.child(field), ""));
        }
    }
    local(text(&item["path"]), &path.child("path"), errors);
    mode(item, "mode", path, errors);
}

pub(super) fn downward(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    mode(source, "defaultMode", path, errors);
    for item in items(&source["items"]) {
        downward::file(item, path, errors);
    }
}

/// Validates a projected volume.
pub(super) fn projected(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    projected_over(source, &Value::Null, path, errors);
}

/// Validates a projected volume, given the old spec.
pub(super) fn projected_over(
    source: &Value,
    old: &Value,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    mode(source, "defaultMode", path, errors);
    let mut all = Projected {
        path,
        old,
        taken: HashSet::new(),
    };
    let sources = path.child("sources");
    for (at, source) in items(&source["sources"]).iter().enumerate() {
        all.source(source, &sources.index(at), errors);
    }
}

struct Projected<'a> {
    path: &'a Path<'a>,
    old: &'a Value,
    /// The paths that earlier sources use.
    taken: HashSet<&'a str>,
}

impl<'a> Projected<'a> {
    /// Records a path, and rejects a duplicate; `shown` is the value in the error.
    fn take(&mut self, file: &'a str, shown: &str, errors: &mut Vec<Error>) {
        if !self.taken.insert(file) {
            errors.push(Error::invalid(
                self.path,
                shown,
                "conflicting duplicate paths",
            ));
        }
    }

    fn source(&mut self, source: &'a Value, path: &Path<'_>, errors: &mut Vec<Error>) {
        for field in ["secret", "configMap"] {
            self.keys(&source[field], &path.child(field), errors);
        }
        let at = path.child("downwardAPI");
        for item in items(&source["downwardAPI"]["items"]) {
            downward::file(item, &at, errors);
            let file = text(&item["path"]);
            if !file.is_empty() {
                self.take(file, file, errors);
            }
        }
        self.token(
            &source["serviceAccountToken"],
            &path.child("serviceAccountToken"),
            errors,
        );
        self.bundle(
            &source["clusterTrustBundle"],
            &path.child("clusterTrustBundle"),
            errors,
        );
        self.certificate(
            &source["podCertificate"],
            &path.child("podCertificate"),
            errors,
        );
        let count = crate::unstructured::map(source)
            .filter(|(_, it)| is_set(it))
            .count();
        if count > 1 {
            let detail = "may not specify more than 1 volume type per source";
            errors.push(Error::forbidden(path, detail));
        }
    }

    fn keys(&mut self, source: &'a Value, path: &Path<'_>, errors: &mut Vec<Error>) {
        if !is_set(source) {
            return;
        }
        let name = text(&source["name"]);
        if name.is_empty() {
            errors.push(Error::required(&path.child("name"), ""));
        }
        let path = path.child("items");
        for (at, item) in items(&source["items"]).iter().enumerate() {
            key(item, &path.index(at), errors);
            let file = text(&item["path"]);
            if !file.is_empty() {
                self.take(file, name, errors);
            }
        }
    }

    fn token(&self, source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
        if !is_set(source) {
            return;
        }
        let at = path.child("expirationSeconds");
        match source["expirationSeconds"].as_i64() {
            None => errors.push(Error::required(&at, "")),
            Some(seconds) if seconds < 600 => {
                let detail = "may not specify a duration less than 10 minutes";
                errors.push(Error::invalid(&at, seconds, detail));
            }
            Some(seconds) if seconds > 1 << 32 => {
                let detail = "may not specify a duration larger than 2^32 seconds";
                errors.push(Error::invalid(&at, seconds, detail));
            }
            Some(_) => {}
        }
        let (file, at) = (text(&source["path"]), self.path.child("path"));
        if file.is_empty() {
            errors.push(Error::required(&at, ""));
            return;
        }
        let mut problems = Vec::new();
        local(file, &at, &mut problems);
        if !problems.is_empty() && !self.had_other_paths() {
            errors.extend(problems);
        }
    }

    fn had_other_paths(&self) -> bool {
        before::any(&self.old["volumes"], |volume| {
            before::any(&volume["projected"]["sources"], |source| {
                let mut problems = Vec::new();
                let token = &source["serviceAccountToken"];
                local(text(&token["path"]), &Path::EMPTY, &mut problems);
                !problems.is_empty()
            })
        })
    }

    fn bundle(&mut self, source: &'a Value, path: &Path<'_>, errors: &mut Vec<Error>) {
        if !is_set(source) {
            return;
        }
        let labels = &source["labelSelector"];
        match (source["name"].as_str(), source["signerName"].as_str()) {
            (Some(_), Some(_)) => {
                let shown = shown("ClusterTrustBundleProjection", source);
                let detail = "only one of name and signerName may be used";
                errors.push(Error::invalid_shown(path, shown, detail));
            }
            (Some(name), None) => {
                let at = path.child("name");
                if name.is_empty() {
                    errors.push(Error::required(&at, "must be a valid object name"));
                }
                let problems = signer::bundle(name).into_iter();
                let problems =
                    problems.map(|reason| format!("not a valid clustertrustbundlename: {reason}"));
                errors.extend(invalid_each(problems.collect(), &at, name));
                if is_set(labels) {
                    let shown = shown("LabelSelector", labels);
                    let detail = "labelSelector must be unset if name is specified";
                    errors.push(Error::invalid_shown(
                        &path.child("labelSelector"),
                        shown,
                        detail,
                    ));
                }
            }
            (None, Some(signer)) => {
                let at = path.child("signerName");
                if signer.is_empty() {
                    errors.push(Error::required(&at, "must be a valid signer name"));
                }
                signer::check(signer, &at, errors);
                errors.extend(selector(labels, &path.child("labelSelector")));
            }
            (None, None) => {
                let detail = "either name or signerName must be specified";
                errors.push(Error::required(path, detail));
            }
        }
        let (file, at) = (text(&source["path"]), path.child("path"));
        if file.is_empty() {
            errors.push(Error::required(&at, ""));
        }
        local(file, &at, errors);
        self.take(file, file, errors);
    }

    fn certificate(&mut self, source: &'a Value, path: &Path<'_>, errors: &mut Vec<Error>) {
        if !is_set(source) {
            return;
        }
        let signer = text(&source["signerName"]);
        signer::check(signer, &path.child("signerName"), errors);
        let own = &source["userAnnotations"];
        if is_set(own) {
            signer::user_annotations(own, &path.child("userAnnotations"), errors);
        }
        let known = [
            "RSA3072",
            "RSA4096",
            "ECDSAP256",
            "ECDSAP384",
            "ECDSAP521",
            "ED25519",
        ];
        let kind = text(&source["keyType"]);
        if !known.contains(&kind) {
            errors.push(Error::not_supported(&path.child("keyType"), kind, known));
        }
        let max = if signer::is_kubernetes_signer(signer) {
            EXPIRATION_MAX.0
        } else {
            EXPIRATION_MAX.1
        };
        let (seconds, at) = (
            &source["maxExpirationSeconds"],
            path.child("maxExpirationSeconds"),
        );
        let problem = match is_set(seconds).then(|| int(seconds)) {
            Some(seconds) if seconds < EXPIRATION_MIN => Some(format!(">= {EXPIRATION_MIN}")),
            Some(seconds) if seconds > max => Some(format!("<= {max}")),
            _ => None,
        };
        errors.extend(problem.map(|problem| {
            let detail = format!("if provided, maxExpirationSeconds must be {problem}");
            Error::invalid(&at, int(seconds), detail)
        }));
        let fields = ["credentialBundlePath", "keyPath", "certificateChainPath"];
        let fields = fields.map(|field| (field, text(&source[field])));
        for (field, file) in fields.into_iter().filter(|(_, file)| !file.is_empty()) {
            local(file, &path.child(field), errors);
            self.take(file, file, errors);
        }
        if fields.iter().all(|(_, file)| file.is_empty()) {
            let detail =
                "specify at least one of credentialBundlePath, keyPath, and certificateChainPath";
            errors.push(Error::required(path, detail));
        }
    }
}

/// Rejects token projections in a pod without a ServiceAccount.
pub(super) fn no_tokens(spec: &Value, errors: &mut Vec<Error>) {
    let path = SPEC.child("volumes");
    for (at, volume) in items(&spec["volumes"]).iter().enumerate() {
        let path = path.index(at);
        let path = path.child("projected.sources");
        for (at, source) in items(&volume["projected"]["sources"]).iter().enumerate() {
            if is_set(&source["serviceAccountToken"]) {
                let path = path.index(at);
                let detail = "must not be specified when serviceAccountName is not set";
                errors.push(Error::forbidden(&path.child("serviceAccountToken"), detail));
            }
        }
    }
}

/// Validates an environment variable's `fileKeyRef`.
pub(super) fn variable(source: &Value, path: &Path<'_>, errors: &mut Vec<Error>) {
    let (key, at) = (text(&source["key"]), path.child("key"));
    if key.is_empty() {
        errors.push(Error::required(&at, ""));
    } else {
        errors.extend(invalid_each(name::env_var(key), &at, key));
    }
    let (volume, at) = (text(&source["volumeName"]), path.child("volumeName"));
    if volume.is_empty() {
        errors.push(Error::required(&at, ""));
    } else {
        errors.extend(invalid_each(name::label(volume), &at, volume));
    }
    let (file, at) = (text(&source["path"]), path.child("path"));
    if file.is_empty() {
        errors.push(Error::required(&at, ""));
    } else {
        no_backsteps(file, &at, errors);
    }
}
