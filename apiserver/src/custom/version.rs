//! One served version of a CRD: its schema, subresources and conversion to the storage version.

use std::sync::{Arc, OnceLock};

use api::crd::{self, ScalePaths, SchemaError, Validator};
use api::schema::{Schema, TypeId};
use serde_json::Value;

use super::{Converter, Shapes, rules};
use crate::fault::Status;
use crate::webhook_endpoint::Caller;

/// The CRD-specific part of a served resource.
#[derive(Debug)]
pub struct Custom {
    /// The schema that its objects are decoded by.
    pub schema: Schema,
    /// The root type in the schema.
    pub id: TypeId,
    /// The CRD that defines it.
    pub definition: Arc<Value>,
    /// This version's entry in the CRD.
    pub declared: Value,
    /// The CRD's `listKind`.
    pub list_kind: String,
    /// The paths of the `scale` subresource, if it has one.
    pub scale: Option<ScalePaths>,
    /// The pruning and defaulting rules of the CRD's versions.
    pub shapes: Arc<Shapes>,
    /// Whether this version differs from the storage version only in `apiVersion`.
    is_stored_form: bool,
    /// The CRD's conversion webhook, if it has one.
    converter: Option<Converter>,
    /// This version's whole entry in the CRD, as JSON, which is a twentieth of its tree.
    declared_json: Box<str>,
    checks: OnceLock<Checks>,
}

/// The validators, compiled by the first write.
#[derive(Debug)]
pub(super) struct Checks {
    pub(super) open_api: Value,
    pub(super) validator: Validator,
    pub(super) rules: Option<rules::Node>,
}

impl Custom {
    /// Builds one version of a CRD. `definition` and `declared` are those of `outline`: the CRD without
    /// its schemas, which take megabytes as trees. `schema` has no value validations.
    pub(crate) fn new(
        definition: &Value,
        outline: &Arc<Value>,
        name: &str,
        shapes: &Arc<Shapes>,
    ) -> Result<Self, SchemaError> {
        let group = definition["spec"]["group"].as_str().unwrap_or_default();
        let (schema, id) = match shapes.schema(&format!("{group}/{name}")) {
            Some((schema, id)) => (schema.clone(), id),
            None => crd::structure(definition, name)?,
        };
        let version =
            |crd| crd::version(crd, name).ok_or_else(|| SchemaError::NoVersion(name.to_owned()));
        let declared = version(definition)?;
        let stored = crd::version(definition, shapes.stored_version());
        let list_kind = definition["status"]["acceptedNames"]["listKind"].as_str();
        Ok(Self {
            is_stored_form: stored.is_some_and(|it| it["schema"] == declared["schema"]),
            converter: Converter::of(&definition["spec"], name, shapes),
            declared_json: declared.to_string().into(),
            checks: OnceLock::new(),
            scale: ScalePaths::of_version(declared),
            definition: outline.clone(),
            list_kind: list_kind.unwrap_or_default().to_owned(),
            shapes: shapes.clone(),
            declared: version(outline)?.clone(),
            schema,
            id,
        })
    }

    /// Whether cached JSON can be served in this version without conversion.
    #[must_use]
    pub(crate) fn is_stored_form(&self) -> bool {
        self.is_stored_form
    }

    /// Checks that an object of the version `stored` can be presented in this one without the conversion webhook.
    ///
    /// # Errors
    /// It cannot. Changing only `apiVersion` would serve the wrong fields and prune the right ones.
    pub(crate) fn check_conversion(&self, stored: &str) -> Result<(), Status> {
        match self.converter().is_some_and(|it| it.is_needed(stored)) {
            true => Err(Status::internal(format!(
                "an object of {stored} needs the conversion webhook"
            ))),
            false => Ok(()),
        }
    }

    /// Returns the CRD's conversion webhook, if it has one.
    pub(crate) fn converter(&self) -> Option<&Converter> {
        self.converter.as_ref()
    }

    /// Converts an object from any version of the CRD to any other, by the CRD's strategy, and prunes the result.
    pub(crate) async fn convert_to(
        &self,
        caller: Caller<'_>,
        object: &mut Value,
        api_version: &str,
    ) -> Result<(), Status> {
        if let Some(converter) = &self.converter {
            return converter.convert(caller, object, api_version).await;
        }
        object["apiVersion"] = api_version.into();
        self.shapes.prune_by_own_version(object);
        Ok(())
    }

    /// Converts a cached object to this version, leaving `apiVersion` unchanged.
    pub fn convert(&self, object: &mut Value) {
        if !self.is_stored_form {
            // An object that does not match this version's schema is returned unchanged.
            if let Ok(result) = crate::cache::custom_shapes::pruned(&self.schema, self.id, object) {
                *object = result;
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

    /// Decodes this version's entry in the CRD, with its schema.
    pub(crate) fn whole_version(&self) -> Value {
        // It was parsed before, within the CRD.
        api::wire::json::parse(self.declared_json.as_bytes()).unwrap_or_default()
    }

    /// # Errors
    /// The schema nests too deeply.
    pub(super) fn checks(&self) -> Result<&Checks, SchemaError> {
        if let Some(checks) = self.checks.get() {
            return Ok(checks);
        }
        let open_api = self.whole_version()["schema"]["openAPIV3Schema"].take();
        let checks = Checks {
            validator: Validator::new(&open_api)?,
            rules: rules::Node::of_stored(&open_api),
            open_api,
        };
        Ok(self.checks.get_or_init(|| checks))
    }

    /// Returns whether the version has the `status` subresource.
    #[must_use]
    pub(crate) fn has_status(&self) -> bool {
        self.declared["subresources"]["status"].is_object()
    }
}
