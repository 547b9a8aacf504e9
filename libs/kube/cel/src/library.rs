//! The functions of the language and of Kubernetes' libraries: for each overload a signature, a cost and a body.

mod authorizer;
pub(crate) mod conversions;
mod cost;
pub(crate) mod format;
mod lists;
pub(crate) mod literals;
pub(crate) mod messages;
mod network;
mod operators;
mod optionals;
pub(crate) mod regexes;
mod signature;
mod strings;
mod time;
mod versions;

use std::collections::HashMap;
use std::sync::LazyLock;

pub(crate) use cost::{Cost, PER_BYTE, PER_PATTERN_BYTE, scaled, selector_cost};

use crate::access::Authorizer;
use crate::error::{Error, Result};
use crate::types::{self, Type};
use crate::value::Value;

type Body = for<'a> fn(&[Value<'a>]) -> Result<Value<'a>>;

#[derive(Debug)]
pub(crate) struct Function {
    pub(crate) name: String,
    /// In the order in which they are tried.
    pub(crate) overloads: Vec<Overload>,
    pub(crate) availability: Availability,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Availability {
    Always,
    /// Only in stored expressions.
    Stored,
    /// Only in mutating admission policies.
    Patches,
}

#[derive(Debug)]
pub(crate) struct Overload {
    pub(crate) has_receiver: bool,
    /// With the receiver first. Type parameters are variables numbered from 0.
    pub(crate) parameters: Vec<Type>,
    pub(crate) result: Type,
    pub(crate) type_parameters: usize,
    pub(crate) cost: Cost,
    implementation: Implementation,
}

#[derive(Clone, Copy, Debug)]
enum Implementation {
    /// Called only with operands of the declared types.
    Typed(Body),
    /// Checks its operands itself, and serves all overloads of its function.
    Generic(Body),
    /// Calls the activation's authorizer.
    Authorize,
    /// The evaluator has a node for it.
    Intrinsic,
}

/// What a call runs.
#[derive(Debug)]
pub(crate) enum Callee {
    Overload(&'static Function, &'static Overload),
    /// The overload depends on the types of the operands at run time.
    Dynamic(&'static Function),
    /// A search with a constant pattern.
    Regex(regexes::Search, Box<str>),
    /// Adds to the list or map that a macro builds.
    Accumulate,
}

pub(crate) fn function(name: &str) -> Option<&'static Function> {
    static FUNCTIONS: LazyLock<Registry> = LazyLock::new(|| {
        let mut registry = Registry::default();
        operators::register(&mut registry);
        conversions::register(&mut registry);
        time::register(&mut registry);
        optionals::register(&mut registry);
        // The type checker depends on this order of the overloads of `indexOf`.
        strings::register(&mut registry);
        lists::register(&mut registry);
        regexes::register(&mut registry);
        network::register(&mut registry);
        versions::register(&mut registry);
        authorizer::register(&mut registry);
        registry
    });
    FUNCTIONS.0.get(name)
}

/// The type that an identifier names.
pub(crate) fn named_type(name: &str) -> Option<Type> {
    Some(match name {
        "bool" => Type::Bool,
        "bytes" => Type::Bytes,
        "double" => Type::Double,
        "int" => Type::Int,
        "uint" => Type::Uint,
        "string" => Type::String,
        "null_type" => Type::Null,
        "type" => Type::Meta(None),
        "list" => Type::list(Type::Dyn),
        "map" => Type::map(Type::Dyn, Type::Dyn),
        "optional_type" => Type::optional(Type::Dyn),
        types::DURATION => Type::Duration,
        types::TIMESTAMP => Type::Timestamp,
        types::IP => Type::Library(types::IP),
        types::CIDR => Type::Library(types::CIDR),
        _ => return None,
    })
}

impl Function {
    /// What to run, and how to charge, for a call that these overloads can serve.
    pub(crate) fn bind(&'static self, candidates: &[&'static Overload]) -> (Callee, Cost) {
        match candidates {
            [only] => (Callee::Overload(self, only), only.cost),
            [first, ..] if matches!(first.implementation, Implementation::Generic(_)) => {
                (Callee::Overload(self, first), Cost::Unit)
            }
            _ => (
                Callee::Dynamic(self),
                candidates
                    .first()
                    .map_or(Cost::Unit, |first| first.cost.when_dynamic()),
            ),
        }
    }
}

impl Callee {
    pub(crate) fn call<'a>(
        &self,
        operands: &mut [Value<'a>],
        authorizer: Option<&dyn Authorizer>,
    ) -> Result<Value<'a>> {
        let (function, overload) = match self {
            Self::Regex(search, regex) => return search(regex, operands),
            Self::Accumulate => return lists::accumulate(operands),
            Self::Overload(function, overload) => (
                function,
                Some(*overload).filter(|overload| overload.accepts(operands)),
            ),
            Self::Dynamic(function) => (
                function,
                function
                    .overloads
                    .iter()
                    .find(|overload| overload.accepts(operands)),
            ),
        };
        match overload.map(|overload| overload.implementation) {
            Some(Implementation::Typed(body) | Implementation::Generic(body)) => body(operands),
            Some(Implementation::Authorize) => authorizer::check(operands, authorizer),
            Some(Implementation::Intrinsic) | None => {
                let types: Vec<&str> = operands.iter().map(Value::type_name).collect();
                let call = format!("{}({})", function.name, types.join(", "));
                Err(Error::no_overload_for(call))
            }
        }
    }
}

impl Overload {
    fn accepts(&self, operands: &[Value<'_>]) -> bool {
        matches!(self.implementation, Implementation::Generic(_))
            || (operands.len() == self.parameters.len()
                && self
                    .parameters
                    .iter()
                    .zip(operands)
                    .all(|(ty, value)| has_type(value, ty)))
    }
}

/// Of a list, only the first element is examined.
fn has_type(value: &Value<'_>, ty: &Type) -> bool {
    match (ty, value) {
        (Type::Dyn | Type::Variable(_), _) => true,
        (Type::List(element), Value::List(list)) => list
            .iter()
            .next()
            .is_none_or(|first| has_type(&first.unwrap_or_else(Value::Invalid), element)),
        _ => ty.name() == value.type_name(),
    }
}

/// The error of a generic function whose first operand has a type that it does not support.
fn unsupported(function: &str, first: &Value<'_>) -> Error {
    match first {
        Value::String(_) | Value::Duration(_) | Value::Timestamp(_) => Error::NO_SUCH_OVERLOAD,
        _ => Error::no_overload_for(function),
    }
}

fn count(size: usize) -> Value<'static> {
    Value::Int(size as i64)
}

#[derive(Default)]
struct Registry(HashMap<String, Function>);

/// Signatures are written as type errors show them: `string.(int) -> string`.
impl Registry {
    fn typed(&mut self, name: &str, signature: &str, cost: Cost, body: Body) -> &mut Function {
        self.add(name, signature, cost, Implementation::Typed(body))
    }

    fn generic(&mut self, name: &str, signature: &str, cost: Cost, body: Body) {
        self.add(name, signature, cost, Implementation::Generic(body));
    }

    fn intrinsic(&mut self, name: &str, signature: &str, cost: Cost) {
        self.add(name, signature, cost, Implementation::Intrinsic);
    }

    fn add(
        &mut self,
        name: &str,
        signature: &str,
        cost: Cost,
        implementation: Implementation,
    ) -> &mut Function {
        let (parameters, result) = signature::parse(signature);
        let has_receiver = !signature.starts_with('(');
        let type_parameters = signature::type_parameters(parameters.iter().chain([&result]));
        let new = || Function {
            name: name.to_owned(),
            overloads: Vec::new(),
            availability: Availability::Always,
        };
        let function = self.0.entry(name.to_owned()).or_insert_with(new);
        function.overloads.push(Overload {
            has_receiver,
            parameters,
            result,
            type_parameters,
            cost,
            implementation,
        });
        function
    }
}
