//! Parts of a CRD as field errors print them: as the JSON of Kubernetes' internal Go types, with every field.

use serde_json::Value;

use crate::status::text::json;
use crate::unstructured::empty;
use crate::unstructured::map;

/// The fields of a Go type, as `Name[=apiName][:kind]`. The API name defaults to the name with a lower-case first
/// letter. The kind is `s`, `b` or `i` for a string, bool or integer that cannot be null, and else names a type, in
/// braces for a map of them.
fn fields(of: &str) -> &'static str {
    match of {
        "version" => {
            "Name:s Served:b Storage:b Deprecated:b DeprecationWarning Schema:validation Subresources:subresources \
             AdditionalPrinterColumns:column SelectableFields:selectable"
        }
        "validation" => "OpenAPIV3Schema:schema",
        "subresources" => "Status Scale:scale",
        "scale" => "SpecReplicasPath:s StatusReplicasPath:s LabelSelectorPath",
        "column" => "Name:s Type:s Format:s Description:s Priority:i JSONPath=jsonPath:s",
        "selectable" => "JSONPath=jsonPath:s",
        "docs" => "Description:s URL=url:s",
        "rule" => "Rule:s Message:s MessageExpression:s Reason FieldPath:s OptionalOldSelf",
        _ => {
            "ID=id:s Schema=$schema:s Ref=$ref Description:s Type:s Nullable:b Format:s Title:s Default Maximum \
             ExclusiveMaximum:b Minimum ExclusiveMinimum:b MaxLength MinLength Pattern:s MaxItems MinItems UniqueItems:b \
             MultipleOf Enum MaxProperties MinProperties Required Items:items AllOf:schema OneOf:schema AnyOf:schema \
             Not:schema Properties:{schema} AdditionalProperties:additional PatternProperties:{schema} Dependencies \
             AdditionalItems:additional Definitions:{schema} ExternalDocs:docs Example \
             XPreserveUnknownFields=x-kubernetes-preserve-unknown-fields \
             XEmbeddedResource=x-kubernetes-embedded-resource:b XIntOrString=x-kubernetes-int-or-string:b \
             XListMapKeys=x-kubernetes-list-map-keys XListType=x-kubernetes-list-type XMapType=x-kubernetes-map-type \
             XValidations=x-kubernetes-validations:rule"
        }
    }
}

/// Prints an item of `x-kubernetes-validations`.
#[must_use]
pub fn show_rule(rule: &Value) -> String {
    show("rule", rule)
}

pub(super) fn schema(schema: &Value) -> String {
    show("schema", schema)
}

/// Prints `spec.versions`, without what all versions have in common.
pub(super) fn versions(versions: &Value) -> String {
    let Some(mut list) = versions.as_array().cloned() else {
        return json(versions);
    };
    for key in [
        "schema",
        "subresources",
        "additionalPrinterColumns",
        "selectableFields",
    ] {
        if list.iter().all(|version| version[key] == list[0][key]) {
            for version in list.iter_mut().filter_map(Value::as_object_mut) {
                version.remove(key);
            }
        }
    }
    show("version", &list.into())
}

fn show(of: &str, value: &Value) -> String {
    let joined =
        |open: char, parts: Vec<String>, close: char| format!("{open}{}{close}", parts.join(","));
    match (of, value) {
        ("s", Value::Null) => r#""""#.to_owned(),
        ("b", Value::Null) => "false".to_owned(),
        ("i", Value::Null) => "0".to_owned(),
        ("" | "s" | "b" | "i", _) | (_, Value::Null) => json(value),
        ("items", Value::Array(_)) => {
            format!(r#"{{"Schema":null,"JSONSchemas":{}}}"#, schema(value))
        }
        ("items", _) => format!(r#"{{"Schema":{},"JSONSchemas":null}}"#, schema(value)),
        ("additional", Value::Bool(allows)) => format!(r#"{{"Allows":{allows},"Schema":null}}"#),
        ("additional", _) => format!(r#"{{"Allows":true,"Schema":{}}}"#, schema(value)),
        ("{schema}", _) if empty(value) => "null".to_owned(),
        ("{schema}", _) => {
            let entries = map(value)
                .map(|(key, it)| format!("{}:{}", json(&key.as_str().into()), schema(it)));
            joined('{', entries.collect(), '}')
        }
        (_, Value::Array(list)) => {
            joined('[', list.iter().map(|item| show(of, item)).collect(), ']')
        }
        _ => joined(
            '{',
            fields(of)
                .split(' ')
                .map(|field| show_field(field, value))
                .collect(),
            '}',
        ),
    }
}

fn show_field(field: &str, object: &Value) -> String {
    let (names, kind) = field.split_once(':').unwrap_or((field, ""));
    let (name, api_name) = match names.split_once('=') {
        Some((name, api_name)) => (name, api_name.to_owned()),
        None => (names, names[..1].to_lowercase() + &names[1..]),
    };
    format!("\"{name}\":{}", show(kind, &object[api_name]))
}
