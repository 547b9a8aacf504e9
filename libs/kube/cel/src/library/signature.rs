//! The notation in which the libraries declare their overloads.

use crate::types::{self, Type};

/// The parameter types, with the receiver first, and the result type.
pub(super) fn parse(signature: &str) -> (Vec<Type>, Type) {
    let mut words = signature
        .split(|c: char| !c.is_ascii_alphabetic())
        .filter(|word| !word.is_empty());
    let mut all: Vec<Type> = std::iter::from_fn(|| next_type(&mut words)).collect();
    let result = all.pop().expect("a signature ends with its result type");
    (all, result)
}

/// How many type parameters occur in these types.
pub(super) fn type_parameters<'t>(all: impl Iterator<Item = &'t Type>) -> usize {
    let needed = |ty: &Type| match ty {
        Type::Variable(index) => index + 1,
        _ => type_parameters(ty.parameters().collect::<Vec<_>>().into_iter()),
    };
    all.map(needed).max().unwrap_or(0)
}

/// Each type takes a fixed number of parameters, so the words alone are unambiguous.
fn next_type<'s>(words: &mut impl Iterator<Item = &'s str>) -> Option<Type> {
    Some(match words.next()? {
        "list" => Type::list(next_type(words)?),
        "map" => Type::map(next_type(words)?, next_type(words)?),
        "optional" => Type::optional(next_type(words)?),
        "type" => Type::meta(next_type(words)?),
        "A" => Type::Variable(0),
        "B" => Type::Variable(1),
        "dyn" => Type::Dyn,
        "duration" => Type::Duration,
        "timestamp" => Type::Timestamp,
        "IP" => Type::Library(types::IP),
        "CIDR" => Type::Library(types::CIDR),
        "URL" => Type::Library(types::URL),
        "Quantity" => Type::Library(types::QUANTITY),
        "Semver" => Type::Library(types::SEMVER),
        "Format" => Type::Library(types::FORMAT),
        "Authorizer" => Type::Library(types::AUTHORIZER),
        "PathCheck" => Type::Library(types::PATH_CHECK),
        "GroupCheck" => Type::Library(types::GROUP_CHECK),
        "ResourceCheck" => Type::Library(types::RESOURCE_CHECK),
        "Decision" => Type::Library(types::DECISION),
        scalar => super::named_type(scalar).expect("signatures name known types"),
    })
}
