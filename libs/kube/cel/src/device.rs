//! The device selectors of dynamic resource allocation: expressions over the variable `device`.

use std::collections::BTreeMap;

use api::quantity::Quantity;

use crate::activation::Activation;
use crate::env::Env;
use crate::error::{CompileError, Error, error};
use crate::formats::semver::Version;
use crate::program::Program;
use crate::types::Type;
use crate::value::{Library, Map, Value};

/// The value of a device's attribute.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DeviceAttribute {
    /// A `bool`.
    Bool(bool),
    /// An `int`.
    Int(i64),
    /// A `string`.
    String(String),
    /// A semantic version.
    Version(String),
}

/// What a selector sees of a device. A name without `domain/` is in the driver's domain.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Device {
    /// The name of its driver.
    pub driver: String,
    /// Whether several requests may share it.
    pub allow_multiple_allocations: bool,
    /// Its attributes, by name.
    pub attributes: BTreeMap<String, DeviceAttribute>,
    /// Its capacities, by name.
    pub capacity: BTreeMap<String, Quantity>,
}

/// A compiled device selector.
#[derive(Debug)]
pub struct DeviceSelector(Program);

impl DeviceSelector {
    /// Compiles the expression of a stored selector.
    ///
    /// # Errors
    ///
    /// If it is invalid, or its result cannot be a `bool`.
    pub fn compile(source: &str) -> Result<Self, CompileError> {
        let device = Device::cel_type(Type::Dyn);
        let env = Env::new().stored().with_bindings();
        let program = env.variable("device", device).compile(source)?;
        let output = program.output_type();
        if !matches!(output, Type::Bool | Type::Dyn | Type::Any) {
            let message = format!("must evaluate to bool or the unknown type, not {output}");
            return Err(CompileError::Issues(message));
        }
        Ok(Self(program))
    }

    /// Whether the device is selected, and the effort of finding out: CEL's cost, or more for operations that it
    /// underrates. The evaluation is cancelled when that exceeds `limit`.
    pub fn matches(&self, device: &Device, limit: u64) -> (Result<bool, Error>, u64) {
        let variable = match device.value() {
            Ok(variable) => variable,
            Err(error) => return (Err(error), 0),
        };
        let mut activation = Activation::new();
        activation.bind("device", variable);
        let evaluation = self.0.eval_with_effort(&activation, limit);
        let result = evaluation.result.and_then(|value| {
            let name = value.type_name();
            value
                .as_bool()
                .ok_or_else(|| error!("CEL result of type {name} could not be converted to bool"))
        });
        (result, evaluation.cost)
    }
}

impl Device {
    /// The type of the variable `device`, given that of an attribute.
    #[must_use]
    pub fn cel_type(attribute: Type) -> Type {
        let domains = |value| Type::map(Type::String, Type::map(Type::String, value));
        let fields = [
            ("driver", Type::String),
            ("allowMultipleAllocations", Type::Bool),
            ("attributes", domains(attribute)),
            ("capacity", domains(Type::quantity())),
        ];
        Type::object("kubernetes.DRADevice", fields)
    }

    fn value(&self) -> Result<Value<'_>, Error> {
        let mut attributes = Vec::new();
        for (name, attribute) in &self.attributes {
            let value = match attribute {
                DeviceAttribute::Bool(value) => Value::Bool(*value),
                DeviceAttribute::Int(value) => Value::Int(*value),
                DeviceAttribute::String(text) => Value::from(text.as_str()),
                DeviceAttribute::Version(text) => match Version::parse(text) {
                    Ok(version) => Value::from(Library::Semver(version)),
                    Err(cause) => {
                        return Err(error!("attribute {name}: parse semantic version: {cause}"));
                    }
                },
            };
            attributes.push((name.as_str(), value));
        }
        let capacity = self.capacity.iter().map(|(name, quantity)| {
            let quantity = Library::Quantity {
                quantity: quantity.clone(),
                computed: false,
            };
            (name.as_str(), Value::from(quantity))
        });
        let fields = [
            ("driver", Value::from(self.driver.as_str())),
            (
                "allowMultipleAllocations",
                Value::Bool(self.allow_multiple_allocations),
            ),
            ("attributes", by_domain(&self.driver, attributes)),
            ("capacity", by_domain(&self.driver, capacity.collect())),
        ];
        Ok(Value::map(
            fields.map(|(name, value)| (Value::from(name), value)),
        ))
    }
}

fn by_domain<'a>(driver: &'a str, values: Vec<(&'a str, Value<'a>)>) -> Value<'a> {
    let mut domains: BTreeMap<&str, Map<'a>> = BTreeMap::new();
    for (name, value) in values {
        let (domain, name) = name.split_once('/').unwrap_or((driver, name));
        domains
            .entry(domain)
            .or_insert_with(Map::new)
            .insert(name.into(), value);
    }
    let mut all = Map::with_fallback(true);
    for (domain, values) in domains {
        all.insert(domain.into(), Value::Map(values));
    }
    Value::Map(all)
}
