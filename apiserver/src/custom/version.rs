//! One served version of a CRD: its schema, subresources and conversion to the storage version.

use std::sync::Arc;

use api::crd::{self, ScalePaths, SchemaError, Validator};
use api::schema::{Schema, TypeId};
use serde_json::Value;

use super::Shapes;

/// The CRD-specific part of a served resource.
#[derive(Debug)]
pub struct Custom {
    /// The schema that its objects are decoded by.
    pub schema: Schema,
    /// Their type in the schema.
    pub id: TypeId,
    /// The validator of its OpenAPI schema.
    pub validator: Validator,
    /// The CRD that defines it.
    pub definition: Arc<Value>,
    /// This version's entry in the CRD.
    pub declared: Value,
    /// The kind of a list of them.
    pub list_kind: String,
    /// The paths of the `scale` subresource, if it has one.
    pub scale: Option<ScalePaths>,
    /// The pruning and defaulting rules of the CRD's versions.
    pub shapes: Arc<Shapes>,
    /// Objects of this version look as those that are stored, but for `apiVersion`.
    is_stored_form: bool,
    /// The versions, with their group, whose objects only the CRD's conversion webhook could convert to this one.
    webhook_versions: Vec<String>,
}

impl Custom {
    /// Builds one version of a CRD.
    ///
    /// # Errors
    /// It has no such version, or its schema nests too deeply.
    pub fn new(
        definition: &Arc<Value>,
        name: &str,
        shapes: &Arc<Shapes>,
    ) -> Result<Self, SchemaError> {
        let (schema, id) = crd::schema(definition, name)?;
        let declared = crd::version(definition, name)
            .cloned()
            .ok_or_else(|| SchemaError::NoVersion(name.to_owned()))?;
        let stored = crd::version(definition, shapes.stored_version());
        let list_kind = definition["status"]["acceptedNames"]["listKind"].as_str();
        Ok(Self {
            validator: Validator::of_version(definition, name)?,
            is_stored_form: stored.is_some_and(|it| it["schema"] == declared["schema"]),
            webhook_versions: webhook_versions(&definition["spec"], &declared),
            scale: ScalePaths::of_version(&declared),
            definition: definition.clone(),
            list_kind: list_kind.unwrap_or_default().to_owned(),
            shapes: shapes.clone(),
            declared,
            schema,
            id,
        })
    }

    /// Whether the cached bytes of an object are what a client of this version gets.
    #[must_use]
    pub fn is_stored_form(&self) -> bool {
        self.is_stored_form
    }

    /// Checks that objects can be converted between this version and the one they are stored in.
    ///
    /// # Errors
    /// That takes a conversion webhook. Changing only `apiVersion` would serve the wrong fields and prune the right ones.
    pub fn check_conversion(&self, stored: &str) -> Result<(), String> {
        if !self
            .webhook_versions
            .iter()
            .any(|version| version == stored)
        {
            return Ok(());
        }
        Err(format!(
            "conversion webhook for {stored}, Kind={} failed: conversion webhooks are not supported; use the stored \
             version, {stored}",
            self.definition["spec"]["names"]["kind"]
                .as_str()
                .unwrap_or_default()
        ))
    }

    /// Converts a cached object to this version, leaving `apiVersion` unchanged.
    pub fn convert(&self, object: &mut Value) {
        if !self.is_stored_form {
            // What cannot be read by this version's schema is shown as it is.
            if let Ok(made) = super::shapes::pruned(&self.schema, self.id, object) {
                *object = made;
            }
        }
    }

    /// Converts an object of this version to the storage version.
    pub fn store(&self, object: &mut Value) {
        if !self.is_stored_form {
            self.shapes.prune(object);
        }
        object["apiVersion"] = self.shapes.stored.clone().into();
    }

    /// Returns whether the version has the `status` subresource.
    #[must_use]
    pub fn has_status(&self) -> bool {
        self.declared["subresources"]["status"].is_object()
    }
}

/// The versions of a CRD with a conversion webhook whose schema differs from that of `declared`.
fn webhook_versions(spec: &Value, declared: &Value) -> Vec<String> {
    if spec["conversion"]["strategy"] != "Webhook" {
        return Vec::new();
    }
    let group = spec["group"].as_str().unwrap_or_default();
    let versions = spec["versions"].as_array().into_iter().flatten();
    versions
        .filter(|version| version["schema"] != declared["schema"])
        .map(|version| format!("{group}/{}", version["name"].as_str().unwrap_or_default()))
        .collect()
}
