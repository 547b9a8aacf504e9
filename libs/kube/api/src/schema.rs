//! Type schemas of API kinds: their fields, and how each is encoded, merged and defaulted.
//!
//! A [`Schema`] holds types that refer to each other by number. The schema of the built-in kinds ([`builtin`]) is read
//! from a table that `cargo xtask kinds` generates from Kubernetes' Go modules. Each CRD gets a schema of its own.
//!
//! Sources: struct tags of k8s.io/api (JSON name, protobuf number, patch strategy), and Kubernetes' OpenAPI v3
//! documents (list and map types, defaults, required fields).

mod table;

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

use serde_json::Value;

pub(crate) use table::TableError;

/// The index of a type in its [`Schema`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct TypeId(u32);

impl TypeId {
    /// The type's position in [`Schema::types`].
    pub(crate) fn index(self) -> usize {
        self.0 as usize
    }
}

/// Types that refer to one another. Clones share them until one is changed.
#[derive(Clone, Debug, Default)]
pub struct Schema {
    types: Arc<Vec<Type>>,
    names: Arc<HashMap<Box<str>, TypeId>>,
    kinds: HashMap<Gvk, TypeId>,
}

/// Group, version and kind.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Gvk {
    /// The API group, empty for the core group.
    pub group: Box<str>,
    /// The version, `v1` for example.
    pub version: Box<str>,
    /// The kind, `Pod` for example.
    pub kind: Box<str>,
}

impl Gvk {
    /// Creates a group, version and kind.
    #[must_use]
    pub fn new(group: &str, version: &str, kind: &str) -> Self {
        Self {
            group: group.into(),
            version: version.into(),
            kind: kind.into(),
        }
    }

    /// The `apiVersion`: `v1`, `apps/v1`.
    #[must_use]
    pub fn api_version(&self) -> String {
        if self.group.is_empty() {
            self.version.to_string()
        } else {
            format!("{}/{}", self.group, self.version)
        }
    }

    /// From `apiVersion` and `kind` of an object.
    #[must_use]
    pub fn parse(api_version: &str, kind: &str) -> Self {
        let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
        Self::new(group, version, kind)
    }
}

/// An object with named fields.
#[derive(Clone, Debug)]
pub struct Type {
    /// The name in OpenAPI documents, `io.k8s.api.core.v1.Pod` for example.
    pub name: Box<str>,
    /// The kinds that have this type; empty for most types.
    pub kinds: Vec<Gvk>,
    /// The fields, by ascending protobuf numbers: those of the message itself first, then those of
    /// messages that JSON shows inlined.
    pub fields: Vec<Field>,
    /// Merged as a whole by server-side apply (`x-kubernetes-map-type: atomic`).
    pub atomic: bool,
    /// Unknown fields stay (`x-kubernetes-preserve-unknown-fields`).
    pub preserve: bool,
    /// An object with `apiVersion`, `kind` and `metadata` of its own (`x-kubernetes-embedded-resource`).
    pub embedded: bool,
    /// Decoded leniently, as a custom resource: mistyped, `null` and empty values are kept for validation, and absent
    /// fields are not filled. Nested strict types, such as `metadata`, keep their own rules.
    pub loose: bool,
    /// Positions in `fields` by ascending JSON name.
    by_json: Vec<u16>,
    /// See [`hash_table`].
    by_hash: Box<[u8]>,
    /// Which of the first 64 fields are not pointers, and so are always in protobuf.
    pub(crate) non_pointers: u64,
    /// Positions of the fields that are not omitted when empty.
    always: Box<[u16]>,
    /// The order of the fields in protobuf.
    layout: Vec<Step>,
}

/// Types with more fields are searched by name, since a CRD could give them all one [`hash`].
const MAX_HASHED: u8 = 64;
const VACANT: u8 = u8::MAX;

fn hash(name: &str) -> usize {
    let bytes = name.as_bytes();
    let at = |index: usize| bytes.get(index).copied().map_or(0, usize::from);
    let len = bytes.len();
    len * 37 + at(0) * 11 + at(len / 2) * 5 + at(len.wrapping_sub(1))
}

/// The positions of the fields, in an open-addressed table that is at most a third full. Empty if there are too many.
fn hash_table(fields: &[Field]) -> Box<[u8]> {
    if fields.len() > MAX_HASHED.into() {
        return Box::default();
    }
    let mut table = vec![VACANT; (3 * fields.len()).next_power_of_two()];
    let mask = table.len() - 1;
    for (position, field) in (0..MAX_HASHED).zip(fields) {
        let mut slot = hash(&field.json);
        while table[slot & mask] != VACANT {
            slot += 1;
        }
        table[slot & mask] = position;
    }
    table.into()
}

/// An entry of a type's protobuf layout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// The field at this position.
    Field(u16),
    /// The field number and layout of a message that JSON inlines.
    Inlined(u32, Vec<Step>),
}

impl Type {
    /// A type of these fields.
    #[must_use]
    pub fn new(name: &str, fields: Vec<Field>) -> Self {
        let mut by_json: Vec<u16> = (0..fields.len())
            .map_while(|at| u16::try_from(at).ok())
            .collect();
        let positions = by_json.iter().copied();
        let always = positions
            .filter(|at| !fields[usize::from(*at)].omit)
            .collect();
        let by_hash = hash_table(&fields);
        let bits = (0..u64::BITS).zip(&fields);
        let non_pointers = bits.map(|(at, it)| u64::from(!it.pointer) << at).sum();
        by_json.sort_by(|a, b| {
            fields[usize::from(*a)]
                .json
                .cmp(&fields[usize::from(*b)].json)
        });
        let layout = layout(&fields, &[]);
        Self {
            name: name.into(),
            kinds: Vec::new(),
            fields,
            atomic: false,
            preserve: false,
            embedded: false,
            loose: false,
            by_json,
            by_hash,
            non_pointers,
            always,
            layout,
        }
    }

    /// The order of the fields in protobuf: by ascending numbers.
    #[must_use]
    pub fn layout(&self) -> &[Step] {
        &self.layout
    }

    /// The field of this JSON name.
    #[must_use]
    pub fn field(&self, json: &str) -> Option<&Field> {
        self.position(json).map(|at| &self.fields[at])
    }

    /// The position of the field of this JSON name in [`Self::fields`].
    #[must_use]
    pub fn position(&self, json: &str) -> Option<usize> {
        if let Some(mask) = self.by_hash.len().checked_sub(1) {
            let mut slot = hash(json);
            loop {
                // A vacant slot is the position of no field.
                let position = usize::from(self.by_hash[slot & mask]);
                if *self.fields.get(position)?.json == *json {
                    return Some(position);
                }
                slot += 1;
            }
        }
        let name = |at: &u16| &*self.fields[usize::from(*at)].json;
        let found = self.by_json.binary_search_by_key(&json, name);
        found.ok().map(|at| usize::from(self.by_json[at]))
    }

    /// The fields that JSON has even if they are empty.
    pub(crate) fn never_omitted(&self) -> impl ExactSizeIterator<Item = &Field> {
        self.always.iter().map(|at| &self.fields[usize::from(*at)])
    }

    /// The field with this protobuf number, inside the inlined messages `within`.
    #[must_use]
    pub fn number(&self, within: &[u32], number: u32) -> Option<&Field> {
        let found = self
            .fields
            .binary_search_by(|field| (&*field.within, field.number).cmp(&(within, number)));
        found.ok().map(|at| &self.fields[at])
    }

    /// The fields by ascending JSON name.
    pub fn by_name(&self) -> impl Iterator<Item = &Field> {
        self.by_json.iter().map(|at| &self.fields[usize::from(*at)])
    }
}

/// The layout inside the inlined messages `within`.
fn layout(fields: &[Field], within: &[u32]) -> Vec<Step> {
    let mut steps = std::collections::BTreeMap::new();
    for (at, field) in fields.iter().enumerate() {
        let Some(rest) = field.within.strip_prefix(within) else {
            continue;
        };
        match rest.first() {
            None if field.number == 0 => {}
            None => {
                let at = u16::try_from(at).expect("the number of fields fits a u16");
                steps.insert(field.number, Step::Field(at));
            }
            Some(next) => {
                steps.entry(*next).or_insert_with(|| {
                    let mut inner = within.to_vec();
                    inner.push(*next);
                    Step::Inlined(*next, layout(fields, &inner))
                });
            }
        }
    }
    steps.into_values().collect()
}

/// A field of a type.
#[derive(Clone, Debug)]
pub struct Field {
    /// The name in JSON.
    pub json: Box<str>,
    /// The number in protobuf; 0 if the field has no protobuf form.
    pub number: u32,
    /// The protobuf numbers of the enclosing messages that JSON inlines (Go's `json:",inline"`), outermost first.
    /// Usually empty.
    pub within: Box<[u32]>,
    /// The type and constraints of the field's value.
    pub slot: Slot,
    /// OpenAPI's `required`.
    pub required: bool,
    /// Nilable in Go: a pointer, slice or map. Other fields are encoded even when empty: always in protobuf, and in
    /// JSON unless `omit` is set.
    pub pointer: bool,
    /// Left out of JSON when empty (`omitempty`, `omitzero`).
    pub omit: bool,
    /// How a strategic merge patch treats it.
    pub patch: Patch,
}

impl Field {
    /// The name as the key of an object. `to_string` would take a box through the formatter.
    pub(crate) fn key(&self) -> String {
        String::from(&*self.json)
    }
}

/// The schema of a field's value, a list's items or a map's values.
#[derive(Clone, Debug)]
pub struct Slot {
    /// The value's type.
    pub shape: Shape,
    /// The default value.
    pub default: Option<Value>,
    /// Whether `null` is allowed (custom resources).
    pub nullable: bool,
    /// Constraints beyond the type (custom resources, enums).
    pub rules: Option<Box<Rules>>,
}

impl Slot {
    /// A slot without default or constraints.
    #[must_use]
    pub fn of(shape: Shape) -> Self {
        Self {
            shape,
            default: None,
            nullable: false,
            rules: None,
        }
    }
}

/// The type of a value.
#[derive(Clone, Debug)]
pub enum Shape {
    /// `true` or `false`.
    Bool,
    /// A 32-bit integer.
    Int32,
    /// A 64-bit integer.
    Int64,
    /// A floating-point number.
    Double,
    /// A string.
    String,
    /// Bytes, base64 in JSON.
    Bytes,
    /// A timestamp to the second: RFC 3339 in JSON, seconds and nanoseconds in protobuf. May be `null`.
    Time,
    /// Like `Time`, but to the microsecond.
    MicroTime,
    /// A duration: Go's text in JSON, nanoseconds in protobuf.
    Duration,
    /// A quantity such as `100m`: text (or a number) in JSON, a message of a text in protobuf.
    Quantity,
    /// An integer or text; a message in protobuf.
    IntOrString,
    /// Any object; its JSON (or `k8s\0`) bytes in protobuf (`RawExtension`).
    Raw,
    /// The set of fields of managed fields; its JSON bytes in protobuf (`FieldsV1`).
    Fields,
    /// Any JSON value; a message of its JSON bytes in protobuf (apiextensions' `JSON`).
    Any,
    /// A list of texts that may be absent in a map; a message of them in protobuf (`ExtraValue`).
    Strings,
    /// An object of this type, or a list of them: in protobuf a message of the two.
    SchemaOrList(TypeId),
    /// An object of this type, or `true` or `false`: in protobuf a message of whether anything is allowed
    /// and of the object.
    SchemaOrBool(TypeId),
    /// An object of this type, or a list of texts: in protobuf a message of the two.
    SchemaOrStrings(TypeId),
    /// An object of this type.
    Object(TypeId),
    /// A list of values of one type.
    List(Box<List>),
    /// A map with string keys.
    Map(Box<Map>),
}

/// The item type and list type of a list.
#[derive(Clone, Debug)]
pub struct List {
    /// The schema of the items.
    pub item: Slot,
    /// How items are identified.
    pub kind: ListKind,
}

/// The `x-kubernetes-list-type`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListKind {
    /// The list is one value.
    Atomic,
    /// Items are identified by their value (`set`).
    Set,
    /// Items are identified by these key fields (`map`).
    Map(Vec<Box<str>>),
}

/// The value type and map type of a map with string keys.
#[derive(Clone, Debug)]
pub struct Map {
    /// The schema of the values.
    pub value: Slot,
    /// Merged as a whole by server-side apply.
    pub atomic: bool,
}

/// How a strategic merge patch treats a field (the struct tags `patchStrategy` and `patchMergeKey`).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Patch {
    /// A list is merged by key, or by value if it has none, instead of replaced.
    pub merge: bool,
    /// Fields that the patch does not list are removed (`retainKeys`).
    pub retain_keys: bool,
    /// An object is replaced instead of merged.
    pub replace: bool,
    /// The merge key.
    pub key: Option<Box<str>>,
}

/// The value validations of a JSON schema.
#[derive(Clone, Debug, Default)]
pub struct Rules {
    /// The allowed values (`enum`).
    pub one_of: Vec<Value>,
    /// JSON schema as given, for what is checked value by value (custom resources).
    pub schema: Option<Value>,
}

impl Schema {
    /// Creates an empty schema.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a type, or replaces the one of its name.
    pub fn add(&mut self, of: Type) -> TypeId {
        let id = self.reserve(&of.name);
        for kind in &of.kinds {
            self.kinds.insert(kind.clone(), id);
        }
        Arc::make_mut(&mut self.types)[id.0 as usize] = of;
        id
    }

    /// Allocates the ID of a named type, so that types can refer to each other before they are added.
    pub fn reserve(&mut self, name: &str) -> TypeId {
        if let Some(id) = self.names.get(name) {
            return *id;
        }
        let id = TypeId(u32::try_from(self.types.len()).expect("the number of types fits a u32"));
        Arc::make_mut(&mut self.types).push(Type::new(name, Vec::new()));
        Arc::make_mut(&mut self.names).insert(name.into(), id);
        id
    }

    /// The type with this ID.
    #[must_use]
    pub fn get(&self, id: TypeId) -> &Type {
        &self.types[id.0 as usize]
    }

    /// The type of this OpenAPI name.
    #[must_use]
    pub fn named(&self, name: &str) -> Option<TypeId> {
        self.names.get(name).copied()
    }

    /// The type of this kind.
    #[must_use]
    pub fn kind(&self, kind: &Gvk) -> Option<TypeId> {
        self.kinds.get(kind).copied()
    }

    /// Iterates over all types with their IDs.
    pub fn types(&self) -> impl Iterator<Item = (TypeId, &Type)> {
        let numbered = self.types.iter().enumerate();
        numbered.filter_map(|(at, of)| Some((TypeId(u32::try_from(at).ok()?), of)))
    }
}

/// The schema of the built-in kinds.
///
/// # Panics
///
/// If the table within this binary is damaged, which its test rules out.
#[must_use]
pub fn builtin() -> &'static Schema {
    static SCHEMA: LazyLock<Schema> =
        LazyLock::new(|| table::read(TABLE).expect("the embedded schema table is valid"));
    &SCHEMA
}

const TABLE: &str = include_str!("schema/v1_37.txt");

/// The schema of the built-in kinds, with the types of another table added or put in their place.
pub(crate) fn builtin_with(overlay: &str) -> Result<Schema, TableError> {
    table::read(&format!("{TABLE}{overlay}"))
}

#[cfg(test)]
mod tests;
