//! CRD validation rules (`x-kubernetes-validations`).
//!
//! A schema compiles to a tree that has only the nodes with rules at or below them, so that validating an object visits
//! nothing else. `definition` checks the tree when a CRD is written, and `evaluate` runs it on custom resources.

mod definition;
mod evaluate;

use api::crd::rule_field_path;
use api::status::field::Kind;
use api::unstructured::{items, map, text};
use cel::{CompileError, Env, Program, Schema, Type};
use serde_json::Value;

pub(super) use self::definition::Checker;

const RULES: &str = "x-kubernetes-validations";

/// The compiled rules of a schema and of those below it.
pub(super) struct Node {
    /// `None` if the schema has no rules of its own, or no type in CEL.
    schema: Option<Schema>,
    /// The OpenAPI `type`, which errors show in place of a value.
    type_name: Box<str>,
    rules: Vec<Rule>,
    properties: Vec<(Box<str>, Node)>,
    additional: Option<Box<Node>>,
    items: Option<Box<Node>>,
}

struct Rule {
    /// The error is the detail of a field error.
    program: Result<Program, String>,
    message_expression: Option<(Box<str>, Result<Program, String>)>,
    /// The rule's name in errors: its message, or else its source.
    label: Box<str>,
    has_message: bool,
    reason: Kind,
    /// Where failures are reported, relative to the value; may be empty.
    field_path: String,
    /// Whether it uses `oldSelf`.
    is_transition: bool,
    has_optional_old_self: bool,
}

impl std::fmt::Debug for Node {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Node").finish_non_exhaustive()
    }
}

impl Node {
    /// Compiles the rules of a stored CRD version; `None` if it has none.
    pub(super) fn of_stored(open_api: &Value) -> Option<Self> {
        Self::compile(open_api, true, None, &|_| true)
    }

    /// `inherited` is this schema's part of the CEL schema of an ancestor with rules. Expressions that `is_stored` may
    /// use functions that new ones may not use yet.
    fn compile(
        open_api: &Value,
        is_root: bool,
        inherited: Option<&Schema>,
        is_stored: &dyn Fn(&str) -> bool,
    ) -> Option<Self> {
        let declared = items(&open_api[RULES]);
        let own = (inherited.is_none() && !declared.is_empty()).then(|| match is_root {
            true => Schema::new(&with_bounded_names(open_api), true),
            false => Schema::new(open_api, false),
        });
        let schema = own.as_ref().or(inherited);
        let child = |open_api: &Value, inherited: Option<&Schema>| {
            open_api.as_object()?;
            Self::compile(open_api, false, inherited, is_stored)
        };
        let properties = map(&open_api["properties"]).filter_map(|(name, property)| {
            // Unless it is declared in full, the CEL schema replaces a resource's metadata with a fixed one.
            let inherited = schema
                .filter(|_| name != "metadata")
                .and_then(|it| it.property(name));
            Some((name.as_str().into(), child(property, inherited)?))
        });
        let mut node = Self {
            schema: None,
            type_name: text(&open_api["type"]).into(),
            rules: Vec::new(),
            properties: properties.collect(),
            additional: child(
                &open_api["additionalProperties"],
                schema.and_then(Schema::additional_properties),
            )
            .map(Box::new),
            items: child(&open_api["items"], schema.and_then(Schema::items)).map(Box::new),
        };
        if declared.is_empty() {
            let has_children =
                !node.properties.is_empty() || node.additional.is_some() || node.items.is_some();
            return has_children.then_some(node);
        }
        if let Some(self_type) = schema.and_then(|it| it.cel_type("selfType")) {
            let compile = |rule| Rule::compile(rule, open_api, &self_type, is_stored);
            node.rules = declared.iter().map(compile).collect();
            node.schema = schema.cloned();
        }
        Some(node)
    }
}

impl Rule {
    fn compile(
        rule: &Value,
        open_api: &Value,
        self_type: &Type,
        is_stored: &dyn Fn(&str) -> bool,
    ) -> Self {
        let has_optional_old_self = rule["optionalOldSelf"] == true;
        let old_type = match has_optional_old_self {
            true => Type::optional(self_type.clone()),
            false => self_type.clone(),
        };
        let compile = |source: &str| {
            let env = if is_stored(source) {
                Env::new().stored()
            } else {
                Env::new()
            };
            let env = env.variable("self", self_type.clone());
            env.variable("oldSelf", old_type.clone()).compile(source)
        };
        let (source, message) = (text(&rule["rule"]), text(&rule["message"]));
        let program = match compile(source) {
            Ok(program) if *program.output_type() == Type::Bool => Ok(program),
            Ok(_) => Err("cel expression must evaluate to a bool".to_owned()),
            Err(CompileError::Instantiation(error)) => {
                Err(format!("program instantiation failed: {error}"))
            }
            Err(error) => Err(format!("compilation failed: {error}")),
        };
        let compile_message = |source: &str| match compile(source) {
            Ok(program) if *program.output_type() == Type::String => Ok(program),
            Ok(_) => Err("messageExpression must evaluate to a string".to_owned()),
            Err(CompileError::Instantiation(error)) => {
                Err(format!("messageExpression instantiation failed: {error}"))
            }
            Err(error) => Err(format!("messageExpression compilation failed: {error}")),
        };
        let message_expression = Some(text(&rule["messageExpression"]))
            .filter(|source| !source.is_empty() && program.is_ok())
            .map(|source| (source.into(), compile_message(source)));
        Self {
            is_transition: program.as_ref().is_ok_and(|it| it.uses("oldSelf")),
            program,
            message_expression,
            label: if message.is_empty() { source } else { message }
                .trim()
                .into(),
            has_message: !message.is_empty(),
            reason: match text(&rule["reason"]) {
                "FieldValueDuplicate" => Kind::Duplicate,
                "FieldValueForbidden" => Kind::Forbidden,
                "FieldValueRequired" => Kind::Required,
                _ => Kind::Invalid,
            },
            field_path: rule_field_path(open_api, text(&rule["fieldPath"])).unwrap_or_default(),
            has_optional_old_self,
        }
    }
}

/// A resource's schema with the longest names that an object can have, so that rules about them fit the cost budget.
fn with_bounded_names(open_api: &Value) -> Value {
    let mut bounded = open_api.clone();
    let declared = &open_api["properties"];
    let metadata = &declared["metadata"]["properties"];
    let identity = [
        &declared["apiVersion"],
        &declared["kind"],
        &metadata["name"],
        &metadata["generateName"],
    ];
    if identity.iter().any(|field| field["type"] != "string") {
        let string = |name: &str, max: u64| {
            let length = metadata[name]["maxLength"].as_u64().unwrap_or(max);
            serde_json::json!({"type": "string", "maxLength": length.min(max)})
        };
        let names = serde_json::json!({"name": string("name", 253), "generateName": string("generateName", 252)});
        let properties = &mut bounded["properties"];
        properties["metadata"] = serde_json::json!({"type": "object", "properties": names});
        for field in ["apiVersion", "kind"] {
            properties[field] = serde_json::json!({"type": "string"});
        }
    }
    bounded
}

#[test]
fn the_name_of_a_custom_resource_is_bounded() {
    let open_api = with_bounded_names(&serde_json::json!({"type": "object"}));
    let size = Schema::new(&open_api, true).max_size(&["metadata", "name"]);
    assert_eq!(size, Some(4 * 253));
}
