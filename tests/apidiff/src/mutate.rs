//! Random edits that leave an object valid or nearly valid.
//!
//! The schema says which fields an object may have, and of what shape. A new value is one that the same field has in
//! some sample, or a borderline value of its shape. Custom resources have only the samples to go by.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use api::schema::{Shape, TypeId, builtin};
use rand::Rng;
use rand::rngs::StdRng;
use serde_json::{Map, Value, json};

use crate::edit::Edit;
use crate::target::{targets, type_of};

const STRINGS: &[&str] = &[
    "",
    "a",
    "b",
    "A",
    "a.b",
    "a_b",
    "-a",
    "a b",
    "/a",
    "a/b",
    "../a",
    "a/b/c",
    "a=b",
    "ü",
    "0",
    "-1",
    "*",
    "x\ny",
    "192.0.2.9",
    "192.0.2.09",
    "fd00::9",
    "192.0.2.9/24",
    "kubernetes.io/a",
    "example.com/a",
    "Always",
    "None",
    "True",
    "abcdefghijklmnopqrstuvwxyz-abcdefghijklmnopqrstuvwxyz-abcdefghijklmnop",
];
const INTEGERS: &[i64] = &[
    -1,
    0,
    0,
    1,
    1,
    2,
    3,
    80,
    100,
    101,
    512,
    3600,
    65535,
    65536,
    (1 << 31) - 1,
];
const QUANTITIES: &[&str] = &[
    "0", "1", "2", "-1", "100m", "0.5", "1Gi", "1.5Gi", "3Mi", "1e3", "0.0001",
];

/// One of the choices, which must not be empty.
pub(crate) fn pick<'a, T>(rng: &mut StdRng, choices: &'a [T]) -> &'a T {
    &choices[rng.random_range(0..choices.len())]
}

/// One of the words, which must not be empty.
pub(crate) fn word<'a>(rng: &mut StdRng, words: &[&'a str]) -> &'a str {
    words[rng.random_range(0..words.len())]
}

/// A random edit of the object, below the top-level field `within` if one is given.
pub(crate) fn mutation(rng: &mut StdRng, object: &Value, within: Option<&str>) -> Edit {
    let root = type_of(object).map(Shape::Object);
    let mut location = Location {
        path: Vec::new(),
        field: "",
        value: object,
        shape: root.as_ref(),
    };
    if let Some(field) = within {
        location = location.child(field, &object[field]);
    }
    loop {
        // Every node is equally likely, but for objects and lists, which offer more kinds of edits.
        let mut ticket = rng.random_range(0..weight(location.value));
        let mut is_drawn = |value: &Value| {
            let rest = ticket.checked_sub(weight(value));
            ticket = rest.unwrap_or_default();
            rest.is_none()
        };
        let child = match location.value {
            Value::Object(map) => (map.iter().find(|(_, value)| is_drawn(value)))
                .map(|(key, value)| location.child(key, value)),
            Value::Array(items) => (items.iter().position(is_drawn)).map(|at| location.item(at)),
            _ => None,
        };
        match child {
            Some(child) => location = child,
            None => return location.edit(rng),
        }
    }
}

/// A value in an object.
struct Location<'a> {
    path: Vec<String>,
    /// The nearest field name on the path.
    field: &'a str,
    value: &'a Value,
    shape: Option<&'a Shape>,
}

impl<'a> Location<'a> {
    fn child(&self, key: &'a str, value: &'a Value) -> Self {
        Self {
            path: self.path_to(key),
            field: key,
            value,
            shape: child_shape(self.shape, key),
        }
    }

    fn item(&self, at: usize) -> Self {
        Self {
            path: self.path_to(&at.to_string()),
            field: self.field,
            value: &self.value[at],
            shape: child_shape(self.shape, ""),
        }
    }

    fn path_to(&self, key: &str) -> Vec<String> {
        self.path.iter().cloned().chain([key.to_owned()]).collect()
    }

    fn edit(&self, rng: &mut StdRng) -> Edit {
        let (path, value) = match (rng.random_range(0..100), self.value, self.shape) {
            (0..14, ..) => (self.path.clone(), None),
            (14..16, ..) => (self.path.clone(), Some(of_any_type(rng))),
            (16..18, Value::Object(_), _) => (self.path_to("unknown"), Some(of_any_type(rng))),
            (18..22, Value::Object(_), _) => (self.path.clone(), Some(json!({}))),
            (18..26, Value::Array(_), _) => (self.path.clone(), Some(json!([]))),
            (_, Value::Object(_) | Value::Null, Some(Shape::Object(id)))
                if !builtin().get(*id).fields.is_empty() =>
            {
                let field = pick(rng, &builtin().get(*id).fields);
                let value = of_field(rng, *id, &field.json, &field.slot.shape, 0);
                (self.path_to(&field.json), Some(value))
            }
            (_, Value::Object(_), Some(Shape::Map(map))) => {
                let value = of_shape(rng, self.field, &map.value.shape, 1);
                (self.path_to(map_key(rng, &map.value.shape)), Some(value))
            }
            (_, Value::Object(_), _) => (
                self.path_to(word(rng, &["a", "replicas", "owner"])),
                Some(of_any_type(rng)),
            ),
            (chance, Value::Array(items), _) => {
                let item = match child_shape(self.shape, "") {
                    Some(shape) if items.is_empty() || chance < 70 => {
                        of_shape(rng, self.field, shape, 1)
                    }
                    _ if items.is_empty() => of_any_type(rng),
                    _ => pick(rng, items).clone(),
                };
                (self.path_to(&items.len().to_string()), Some(item))
            }
            (_, Value::Bool(flag), _) => (self.path.clone(), Some(json!(!flag))),
            (_, value, shape) => {
                let guess = if value.is_number() {
                    Shape::Int64
                } else {
                    Shape::String
                };
                let value = of_shape(rng, self.field, shape.unwrap_or(&guess), 0);
                (self.path.clone(), Some(value))
            }
        };
        Edit { path, value }
    }
}

fn weight(value: &Value) -> usize {
    match value {
        Value::Object(map) => 3 + map.values().map(weight).sum::<usize>(),
        Value::Array(items) => 2 + items.iter().map(weight).sum::<usize>(),
        _ => 1,
    }
}

fn child_shape<'a>(shape: Option<&'a Shape>, key: &str) -> Option<&'a Shape> {
    match shape? {
        Shape::Object(id) | Shape::SchemaOrList(id) => {
            Some(&builtin().get(*id).field(key)?.slot.shape)
        }
        Shape::List(list) => Some(&list.item.shape),
        Shape::Map(map) => Some(&map.value.shape),
        _ => None,
    }
}

fn of_field(rng: &mut StdRng, owner: TypeId, field: &str, shape: &Shape, depth: usize) -> Value {
    match CORPUS.by_field.get(&(owner, field.to_owned())) {
        Some(seen) if rng.random_ratio(3, 4) => pick(rng, seen).clone(),
        _ => of_shape(rng, field, shape, depth),
    }
}

fn of_shape(rng: &mut StdRng, field: &str, shape: &Shape, depth: usize) -> Value {
    match shape {
        Shape::Bool => json!(rng.random_bool(0.5)),
        Shape::Int32 | Shape::Int64 => json!(pick(rng, INTEGERS)),
        Shape::Double => json!(pick(rng, &[-1.0, 0.0, 1.5])),
        Shape::String => match CORPUS.strings.get(field) {
            Some(seen) if rng.random_ratio(1, 2) => pick(rng, seen).clone(),
            _ if depth > 0 && rng.random_ratio(2, 3) => json!("a"),
            _ => json!(pick(rng, STRINGS)),
        },
        Shape::Bytes => json!(pick(rng, &["", "YQ==", "AAEC"])),
        Shape::Time => json!(pick(
            rng,
            &["2001-02-03T04:05:06Z", "2001-03-04T05:06:07+01:00"]
        )),
        Shape::MicroTime => json!("2001-03-04T05:06:07.000008Z"),
        Shape::Duration => json!(pick(rng, &["0s", "90s", "-1h"])),
        Shape::Quantity => json!(pick(rng, QUANTITIES)),
        Shape::IntOrString => pick(
            rng,
            &[
                json!(0),
                json!(1),
                json!(-1),
                json!("10%"),
                json!("150%"),
                json!("a"),
                json!("1"),
            ],
        )
        .clone(),
        Shape::Raw | Shape::Any => pick(rng, &[json!({}), json!({"a": 1}), json!("a")]).clone(),
        Shape::Fields => json!({"f:metadata": {"f:labels": {"f:tier": {}}}}),
        Shape::Strings => json!(["a"]),
        Shape::List(list) => json!([of_shape(rng, field, &list.item.shape, depth + 1)]),
        Shape::Map(map) => {
            let key = map_key(rng, &map.value.shape);
            json!({key: of_shape(rng, field, &map.value.shape, depth + 1)})
        }
        Shape::Object(id)
        | Shape::SchemaOrList(id)
        | Shape::SchemaOrBool(id)
        | Shape::SchemaOrStrings(id) => {
            let fields = &builtin().get(*id).fields;
            let mut object = Map::new();
            for field in fields.iter().filter(|_| depth < 5) {
                if field.required || rng.random_range(0..=fields.len()) == 0 {
                    let value = of_field(rng, *id, &field.json, &field.slot.shape, depth + 1);
                    object.insert(field.json.to_string(), value);
                }
            }
            Value::Object(object)
        }
    }
}

fn map_key(rng: &mut StdRng, value: &Shape) -> &'static str {
    let keys: &[&str] = match value {
        Shape::Quantity => &[
            "cpu",
            "memory",
            "storage",
            "pods",
            "hugepages-2Mi",
            "example.com/a",
            "a",
        ],
        _ => &[
            "a",
            "b",
            "app",
            "example.com/a",
            "kubernetes.io/a",
            "a b",
            "",
        ],
    };
    word(rng, keys)
}

fn of_any_type(rng: &mut StdRng) -> Value {
    let values =
        json!([null, true, 1, 1.5, 4_294_967_296_i64, "a", "", [], ["a"], [null], {}, {"a": "b"}]);
    pick(rng, crate::target::items(&values)).clone()
}

/// The values that the samples have.
#[derive(Default)]
struct Corpus {
    by_field: BTreeMap<(TypeId, String), Vec<Value>>,
    /// By field name, whatever the type.
    strings: BTreeMap<String, Vec<Value>>,
}

static CORPUS: LazyLock<Corpus> = LazyLock::new(|| {
    let mut corpus = Corpus::default();
    for target in targets() {
        for sample in &target.samples {
            corpus.learn("", sample, target.type_id.map(Shape::Object).as_ref());
        }
    }
    corpus.by_field.retain(|_, seen| !seen.is_empty());
    corpus.strings.retain(|_, seen| !seen.is_empty());
    corpus
});

impl Corpus {
    fn learn(&mut self, field: &str, value: &Value, shape: Option<&Shape>) {
        let add = |seen: &mut Vec<Value>, value: &Value| {
            // A template is only meaningful in its own sample.
            if !seen.contains(value) && !value.to_string().contains("$name") && value != "$address"
            {
                seen.push(value.clone());
            }
        };
        match value {
            Value::Object(map) => {
                for (key, value) in map {
                    if let Some(Shape::Object(id)) = shape {
                        add(self.by_field.entry((*id, key.clone())).or_default(), value);
                    }
                    self.learn(key, value, child_shape(shape, key));
                }
            }
            Value::Array(items) => {
                for item in items {
                    self.learn(field, item, child_shape(shape, ""));
                }
            }
            Value::String(_) => add(self.strings.entry(field.to_owned()).or_default(), value),
            _ => {}
        }
    }
}
