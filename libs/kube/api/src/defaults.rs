//! Defaulting of built-in objects, matching Kubernetes' `pkg/apis/*/defaults.go`.
//!
//! An object is walked from the outside in by its schema, and each type adds its defaults. Most are in `table.txt`;
//! those that depend on another field are functions. A pod template therefore gets the same defaults in every kind.

mod apps;
mod autoscaling;
mod core;
pub(crate) mod crd;
mod devices;
mod image;
mod rbac;
mod services;

use std::sync::LazyLock;

use serde_json::{Map, Value};

use crate::quantity::Quantity;
use crate::schema::{Field, Schema, Shape, Slot, Type, TypeId, builtin};
use crate::semantic;

/// The depth limit of the walk. No kind has defaults below it.
const DEPTH_MAX: usize = 64;

/// Defaults a canonical object of a built-in kind. The result may need `crate::wire::normalize` to be canonical again.
pub fn apply(id: TypeId, object: &mut Value) {
    apply_to_request(id, object);
    semantic::drop_empty_lists(id, object);
}

/// Like [`apply`], but keeps the empty lists that storage will turn into `null`. Field management tracks them.
pub fn apply_to_request(id: TypeId, object: &mut Value) {
    object_of(builtin(), id, object, 0);
}

type Fields = Map<String, Value>;
type Rule = fn(&mut Fields);

/// The defaults of one type.
#[derive(Default)]
struct Rules {
    /// Fields with constant defaults.
    fields: Vec<(&'static Field, Value)>,
    /// Sets the defaults that depend on other fields. Runs before the constant ones.
    rule: Option<Rule>,
    /// Whether this type, or one within it, changes anything.
    is_needed: bool,
}

const TABLE: &str = include_str!("defaults/table.txt");

/// By [`TypeId::index`].
static RULES: LazyLock<Vec<Rules>> = LazyLock::new(|| {
    let mut rules: Vec<_> = builtin().types().map(|_| Rules::default()).collect();
    let named = |name: &str| builtin().named(&format!("io.k8s.{name}"));
    let mut current = None;
    for line in TABLE
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        match line.strip_prefix(' ') {
            None => current = Some(named(line).expect("the table names existing types")),
            Some(line) => {
                let (field, value) = line.split_once(' ').expect("a field has a value");
                let value = serde_json::from_str(value).expect("the table's values are JSON");
                let id = current.expect("a type is named before its fields");
                let field = builtin()
                    .get(id)
                    .field(field)
                    .expect("the table names existing fields");
                rules[id.index()].fields.push((field, value));
            }
        }
    }
    let functions = [
        core::RULES,
        apps::RULES,
        autoscaling::RULES,
        devices::RULES,
        rbac::RULES,
        services::RULES,
    ];
    for (name, rule) in functions.into_iter().flatten() {
        let id = named(name).expect("the rules name existing types");
        rules[id.index()].rule = Some(*rule);
    }
    for (id, of) in builtin().types() {
        let own = &mut rules[id.index()];
        let declared = of.fields.iter();
        let declared = declared.filter_map(|field| Some((field, field.slot.default.clone()?)));
        own.fields.extend(declared);
        own.is_needed = own.rule.is_some()
            || !own.fields.is_empty()
            || of.fields.iter().any(|field| is_resource_list(of, field));
    }
    propagate_need(&mut rules);
    rules
});

/// Marks the types that contain a needed one.
fn propagate_need(rules: &mut [Rules]) {
    let mut is_changed = true;
    while std::mem::take(&mut is_changed) {
        for (id, of) in builtin().types() {
            let mut inner = of.fields.iter().filter_map(|it| inner_type(&it.slot));
            if !rules[id.index()].is_needed && inner.any(|it| rules[it.index()].is_needed) {
                (rules[id.index()].is_needed, is_changed) = (true, true);
            }
        }
    }
}

fn inner_type(slot: &Slot) -> Option<TypeId> {
    match &slot.shape {
        Shape::Object(id) => Some(*id),
        Shape::List(list) => inner_type(&list.item),
        Shape::Map(map) => inner_type(&map.value),
        _ => None,
    }
}

fn object_of(schema: &Schema, id: TypeId, object: &mut Value, depth: usize) {
    let Value::Object(fields) = object else {
        return;
    };
    let rules = &RULES[id.index()];
    if depth > DEPTH_MAX || !rules.is_needed {
        return;
    }
    if let Some(rule) = rules.rule {
        rule(fields);
    }
    for (field, value) in &rules.fields {
        set_default(fields, field, value);
    }
    let of = schema.get(id);
    for (name, value) in fields {
        if (value.is_object() || value.is_array())
            && let Some(field) = of.field(name)
        {
            if is_resource_list(of, field) {
                round_to_milli(value);
            }
            within(schema, &field.slot, value, depth);
        }
    }
}

fn within(schema: &Schema, slot: &Slot, value: &mut Value, depth: usize) {
    match (&slot.shape, value) {
        (Shape::Object(id), value) => object_of(schema, *id, value, depth + 1),
        (Shape::List(list), Value::Array(items)) => {
            for item in items {
                within(schema, &list.item, item, depth + 1);
            }
        }
        (Shape::Map(of), Value::Object(values)) => {
            for value in values.values_mut() {
                within(schema, &of.value, value, depth + 1);
            }
        }
        _ => {}
    }
}

/// Sets a field that is unset. Unless it is a pointer in Go, an empty string or 0 is unset too.
fn set_default(fields: &mut Fields, field: &Field, default: &Value) {
    let is_unset =
        |value: &Value| value.is_null() || (!field.pointer && (value == "" || value == 0));
    if fields.get(&*field.json).is_none_or(is_unset) {
        fields.insert(field.key(), default.clone());
    }
}

fn is_resource_list(of: &Type, field: &Field) -> bool {
    matches!(&field.slot.shape, Shape::Map(map) if matches!(map.value.shape, Shape::Quantity))
        && of.name.starts_with("io.k8s.api.core.")
}

/// Rounds the quantities of a `ResourceList` up to thousandths.
fn round_to_milli(list: &mut Value) {
    for value in list.as_object_mut().into_iter().flat_map(Map::values_mut) {
        let finer = value
            .as_str()
            .filter(|text| text.ends_with(['u', 'n']) || text.contains("e-"));
        if let Some(amount) = finer.and_then(|text| Quantity::parse(text).ok()) {
            *value = Quantity::milli(amount.milli_value(), amount.format())
                .to_string()
                .into();
        }
    }
}

/// Sets a field that is absent, `null` or an empty string.
fn set(fields: &mut Fields, field: &str, value: impl FnOnce() -> Value) {
    if is_unset(fields, field) {
        fields.insert(field.to_owned(), value());
    }
}

fn is_unset(fields: &Fields, field: &str) -> bool {
    match fields.get(field) {
        None | Some(Value::Null) => true,
        Some(Value::String(text)) => text.is_empty(),
        Some(_) => false,
    }
}

/// The object in a field, which is created if absent.
fn inner<'a>(fields: &'a mut Fields, field: &str) -> Option<&'a mut Fields> {
    set(fields, field, || Value::Object(Map::new()));
    fields.get_mut(field)?.as_object_mut()
}

/// The text of a field; empty if there is none.
fn text<'a>(fields: &'a Fields, field: &str) -> &'a str {
    fields
        .get(field)
        .and_then(Value::as_str)
        .unwrap_or_default()
}

#[cfg(test)]
mod tests;
