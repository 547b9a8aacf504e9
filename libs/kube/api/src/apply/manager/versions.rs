//! API version conversion for field management, since each manager's fields refer to the version that it wrote.

use std::borrow::Cow;

use serde_json::Value;

use super::Request;
use crate::apply::fields::FieldSet;
use crate::apply::typed::{Duplicates, Errors, Typed};
use crate::schema::{Schema, TypeId};

/// Converts objects of one kind between versions.
pub trait Versions {
    /// Converts an object to a version such as `apps/v1`, and returns its type there. Returns `None` if the version
    /// does not exist; its managers are then dropped.
    ///
    /// # Errors
    /// The conversion failed. An apply fails with this error, and other writes are not tracked.
    fn convert<'v>(
        &self,
        object: &'v Value,
        api_version: &str,
    ) -> Result<Option<(Cow<'v, Value>, TypeId)>, String>;

    /// The schema that holds a version's type, if that is not the request's: each version of a CRD has its own.
    fn schema(&self, _api_version: &str) -> Option<&Schema> {
        None
    }
}

/// Versions that all have one schema, so that only `apiVersion` differs.
pub struct SameSchema<'a> {
    /// The type in all versions.
    pub id: TypeId,
    /// The existing versions; if empty, every version exists.
    pub served: &'a [&'a str],
}

impl Versions for SameSchema<'_> {
    fn convert<'v>(
        &self,
        object: &'v Value,
        api_version: &str,
    ) -> Result<Option<(Cow<'v, Value>, TypeId)>, String> {
        let served = self.served.is_empty() || self.served.contains(&api_version);
        // No manager owns `apiVersion`, so it need not be rewritten.
        Ok(served.then_some((Cow::Borrowed(object), self.id)))
    }
}

/// Why an object is not available in an API version.
#[derive(Debug, thiserror::Error)]
pub(super) enum ConvertError {
    #[error("unexpected GroupVersion string: {0}")]
    MalformedVersion(String),
    #[error("no version {0}")]
    UnknownVersion(String),
    /// The error of [`Versions::convert`].
    #[error("{0}")]
    Converter(String),
    #[error(transparent)]
    Schema(#[from] Errors),
}

/// An object and its API version.
#[derive(Clone)]
pub(super) struct Versioned<'a> {
    pub(super) typed: Typed<'a>,
    pub(super) version: &'a str,
}

impl<'a> Versioned<'a> {
    /// An object in the request's version.
    pub(super) fn new(request: &Request<'a>, typed: Typed<'a>) -> Self {
        Self {
            typed,
            version: request.api_version,
        }
    }

    /// Converts the object. Returns `None` if the version does not exist.
    pub(super) fn convert(
        &'a self,
        request: &Request<'a>,
        version: &str,
    ) -> Result<Option<Typed<'a>>, ConvertError> {
        if version.matches('/').count() > 1 {
            return Err(ConvertError::MalformedVersion(version.into()));
        }
        if version == self.version {
            let value = Cow::Borrowed(&*self.typed.value);
            return Ok(Some(Typed {
                value,
                ..self.typed
            }));
        }
        let converted = request.versions.convert(&self.typed.value, version);
        let Some((value, id)) = converted.map_err(ConvertError::Converter)? else {
            return Ok(None);
        };
        // Kubernetes rejects duplicate list keys in a converted object, even if the original has them too.
        Ok(Some(Typed::new(
            schema_of(request, version),
            id,
            value,
            Duplicates::Refused,
        )?))
    }

    /// Converts the object to a version that is known to exist.
    pub(super) fn convert_existing(
        &'a self,
        request: &Request<'a>,
        version: &'a str,
    ) -> Result<Self, ConvertError> {
        let typed = self
            .convert(request, version)?
            .ok_or_else(|| ConvertError::UnknownVersion(version.into()))?;
        Ok(Self { typed, version })
    }

    /// Like [`Self::convert_existing`], but consumes the object.
    pub(super) fn into_version(
        self,
        request: &Request<'a>,
        version: &'a str,
    ) -> Result<Self, ConvertError> {
        if version == self.version {
            return Ok(self);
        }
        let Typed { id, value, .. } = self.convert_existing(request, version)?.typed;
        let typed = Typed {
            schema: schema_of(request, version),
            id,
            value: Cow::Owned(value.into_owned()),
        };
        Ok(Self { typed, version })
    }

    /// The fields that the object sets, as paths of `version`.
    pub(super) fn fields_in(
        &self,
        request: &Request<'_>,
        version: &str,
    ) -> Result<FieldSet, ConvertError> {
        Ok(self.convert_existing(request, version)?.typed.to_set()?)
    }
}

fn schema_of<'a>(request: &Request<'a>, version: &str) -> &'a Schema {
    request.versions.schema(version).unwrap_or(request.schema)
}
