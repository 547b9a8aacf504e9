//! The names that an expression can refer to: variables, types and functions.

use std::collections::BTreeMap;

use crate::library::{self, Availability, Function, messages};
use crate::syntax::Kind;
use crate::types::{self, Type};

#[derive(Clone, Debug, Default)]
pub(crate) struct Declarations {
    pub(crate) variables: BTreeMap<String, Type>,
    pub(crate) stored: bool,
    pub(crate) patch_types: bool,
}

impl Declarations {
    /// What a global name stands for. An identifier keeps its leading dot, which bypasses the variables of macros.
    pub(super) fn resolve(&self, name: &str) -> Option<(Kind, Type)> {
        if absolute(name) == types::NULL_VALUE {
            return Some((Kind::Ident(name.to_owned()), Type::Int));
        }
        let ty = self
            .variables
            .get(absolute(name))
            .cloned()
            .or_else(|| self.type_named(name).map(Type::meta))
            // These pass the type check, but have no value.
            .or_else(|| match absolute(name) {
                "duration" => Some(Type::meta(Type::Duration)),
                "timestamp" => Some(Type::meta(Type::Timestamp)),
                _ => None,
            })?;
        Some((Kind::Ident(name.to_owned()), ty))
    }

    pub(super) fn function(&self, name: &str) -> Option<&'static Function> {
        library::function(absolute(name)).filter(|function| match function.availability {
            Availability::Always => true,
            Availability::Stored => self.stored,
            Availability::Patches => self.patch_types,
        })
    }

    pub(super) fn type_named(&self, name: &str) -> Option<Type> {
        library::named_type(absolute(name)).or_else(|| self.patch_type(absolute(name)))
    }

    /// The type of a struct literal, and an object type with the fields that it may set.
    pub(super) fn message(&self, name: &str) -> Option<(Type, Type)> {
        let name = absolute(name);
        self.patch_type(name)
            .map(|ty| (ty.clone(), ty))
            .or_else(|| messages::well_known(name))
    }

    fn patch_type(&self, name: &str) -> Option<Type> {
        match name {
            _ if !self.patch_types => None,
            types::JSON_PATCH => Some(Type::json_patch()),
            _ => (name == "Object" || name.starts_with("Object.")).then(|| Type::open_object(name)),
        }
    }
}

fn absolute(name: &str) -> &str {
    name.strip_prefix('.').unwrap_or(name)
}
