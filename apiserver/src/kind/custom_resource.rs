//! Strategies of custom resources, with and without the `status` subresource.

use std::collections::BTreeSet;

use api::status::field::{Error, Path};
use api::status::text::quote;
use api::unstructured::map;
use api::validate::{meta, name};
use serde_json::Value;

use super::deletion::{FOREGROUND, ORPHAN};
use super::strategy::{Strategy, Subresource, increment_generation};
use crate::request_context::RequestContext;
use crate::{custom, object};

pub(super) const WITHOUT_STATUS: Strategy = Strategy {
    unconditional_update: false,
    // The fields are not known in advance; `prepare_update` compares them all.
    generation: Some(&[]),
    prepare_update: |_, new, old| {
        if !content(new).eq(content(old)) {
            increment_generation(new, old);
        }
    },
    validate,
    warnings: |_, new, old| finalizer_warnings(new, old.unwrap_or(&Value::Null)),
    ..Strategy::DEFAULT
};

pub(super) const WITH_STATUS: Strategy = Strategy {
    subresources: &[Subresource {
        name: "status",
        preserved: &[],
        reset_fields: &["metadata", "spec"],
        prepare: |_, new, old| keep_only_status(new, old),
    }],
    ..WITHOUT_STATUS
};

fn content(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    map(object).filter(|(field, _)| *field != "metadata")
}

fn keep_only_status(new: &mut Value, old: &Value) {
    let mut sent = std::mem::replace(new, old.clone());
    let managed_fields = object::metadata(&mut sent).remove("managedFields");
    object::set(new, "managedFields", managed_fields);
    if let Some(fields) = new.as_object_mut() {
        match sent.get_mut("status") {
            Some(status) => fields.insert("status".to_owned(), status.take()),
            None => fields.remove("status"),
        };
    }
}

fn validate(ctx: &RequestContext, new: &Value, old: Option<&Value>) -> Vec<Error> {
    let (metadata, path) = (&new["metadata"], Path::new("metadata"));
    let namespaced = ctx.endpoint.namespaced;
    let mut errors = match old {
        None => meta::create(metadata, namespaced, name::is_subdomain_name, &path),
        Some(old) => {
            let mut errors = meta::create(metadata, namespaced, name::path_segment, &path);
            // Kubernetes checks the update twice, and lists each cause as often.
            let changes = meta::update(metadata, &old["metadata"], &path);
            errors.extend(changes.iter().chain(&changes).cloned());
            errors
        }
    };
    if let Some(version) = &ctx.endpoint.custom {
        let is_status = ctx.info.subresource == "status";
        for ratcheted in custom::validate_object(version, new, old, is_status, &mut errors) {
            ctx.warn(ratcheted.to_string());
        }
    }
    errors
}

/// Warns of added finalizers without a domain, which built-in kinds reject.
fn finalizer_warnings(new: &Value, old: &Value) -> Vec<String> {
    let added = object::finalizers(new).filter(|name| {
        let is_standard = ["kubernetes", ORPHAN, FOREGROUND].contains(name);
        !name.contains('/') && !is_standard && object::finalizers(old).all(|it| it != *name)
    });
    let added: BTreeSet<&str> = added.collect();
    let warning = |name: &str| {
        let hint = if name.contains('.') {
            " including a path (/)"
        } else {
            ""
        };
        format!(
            "metadata.finalizers: {}: prefer a domain-qualified finalizer name{hint} to avoid accidental conflicts \
             with other finalizer writers",
            quote(name)
        )
    };
    added.into_iter().map(warning).collect()
}
