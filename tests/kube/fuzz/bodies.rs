//! Mutated request bodies.

use rand::Rng as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use serde_json::{Value, json};

use super::queries::{CONTENT, of};
use super::resources::Resource;

const PATCHES: [&str; 8] = [
    r#"{"metadata":{"labels":{"a":"b","c":null}}}"#,
    r#"{"metadata":{"annotations":{"x":"y"},"finalizers":["example.com/a"]}}"#,
    r#"{"spec":{"replicas":3},"data":{"k":"v"},"status":{"phase":"x"}}"#,
    r#"{"metadata":{"$patch":"replace"},"spec":{"$retainKeys":["a"],"$setElementOrder/containers":[{"name":"a"}]}}"#,
    r#"[{"op":"add","path":"/metadata/labels","value":{"a":"b"}},{"op":"remove","path":"/spec"}]"#,
    r#"[{"op":"copy","from":"","path":"/metadata/annotations"},{"op":"test","path":"/kind","value":1}]"#,
    r#"{"metadata":{"finalizers":null,"name":"other","namespace":"other","uid":"x","resourceVersion":"1"}}"#,
    r#"{"spec":null,"metadata":null}"#,
];
const PARTS: [&str; 7] = [
    r#"{"kind":"DeleteOptions","apiVersion":"v1","gracePeriodSeconds":-1,"propagationPolicy":"Foreground","preconditions":{"uid":"x","resourceVersion":"y"},"dryRun":["All"]}"#,
    r#"{"kind":"Scale","apiVersion":"autoscaling/v1","metadata":{"name":"x"},"spec":{"replicas":-2147483649}}"#,
    r#"{"kind":"Binding","apiVersion":"v1","metadata":{"name":"x"},"target":{"kind":"Node","name":"n"}}"#,
    r#"{"kind":"Eviction","apiVersion":"policy/v1","metadata":{"name":"name-value"},"deleteOptions":{"gracePeriodSeconds":0}}"#,
    r#"{"kind":"TokenRequest","apiVersion":"authentication.k8s.io/v1","spec":{"audiences":["a"],"expirationSeconds":9223372036854775807,"boundObjectRef":{"kind":"Pod","apiVersion":"v1","name":"x","uid":"y"}}}"#,
    r#"{"spec":{"resourceAttributes":{"verb":"get","resource":"pods"},"token":"a.b.c","user":"x"}}"#,
    r#"{"gracePeriodSeconds":0,"orphanDependents":true}"#,
];

/// A body and its content type.
pub(super) fn body(
    random: &mut StdRng,
    method: &str,
    resource: &Resource,
    pool: &[Vec<u8>],
) -> (Vec<u8>, &'static str) {
    let (mut bytes, mut media) = match (method, random.random_range(0..10)) {
        ("PATCH", 0..=6) => {
            let kind = 3 + random.random_range(0..4);
            (of(random, &PATCHES).as_bytes().to_vec(), CONTENT[kind])
        }
        ("DELETE", 0..=6) | (_, 9) => (of(random, &PARTS).as_bytes().to_vec(), CONTENT[0]),
        (_, 8) => (
            pool.choose(random).cloned().unwrap_or_default(),
            of(random, &CONTENT[..3]),
        ),
        (_, 7) => (of(random, &PATCHES).as_bytes().to_vec(), CONTENT[0]),
        _ => {
            let kind = random.random_range(0..3);
            (resource.samples[kind].clone(), CONTENT[kind])
        }
    };
    // Sometimes mutate the parsed value, so that the body stays valid JSON.
    if random.random_bool(0.5)
        && let Ok(mut tree) = serde_json::from_slice::<Value>(&bytes)
    {
        for _ in 0..random.random_range(0..4) {
            replace_node(random, &mut tree);
        }
        bytes = tree.to_string().into_bytes();
    }
    if random.random_bool(0.35) {
        for _ in 0..random.random_range(1..4) {
            harness::change(&mut bytes, pool, random);
        }
    }
    if method == "PATCH" && random.random_bool(0.2) {
        media = "application/apply-patch+yaml";
    }
    if random.random_bool(0.05) {
        media = of(random, &CONTENT);
    }
    bytes.truncate(60_000);
    (bytes, media)
}

/// Replaces a random node of a JSON value.
fn replace_node(random: &mut StdRng, tree: &mut Value) {
    let descends = random.random_bool(0.8);
    match tree {
        Value::Object(fields) if descends && !fields.is_empty() => {
            let at = random.random_range(0..fields.len());
            fields
                .values_mut()
                .skip(at)
                .take(1)
                .for_each(|next| replace_node(random, next));
        }
        Value::Array(items) if descends && !items.is_empty() => {
            let at = random.random_range(0..items.len());
            replace_node(random, &mut items[at]);
        }
        slot => *slot = other(random),
    }
}

fn other(random: &mut StdRng) -> Value {
    let deep = (0..300).fold(json!({}), |inner, _| json!({ "a": inner }));
    let all = [
        Value::Null,
        json!(""),
        json!("x".repeat(300)),
        json!("\u{0}\u{ffff}\u{1f600}"),
        json!("2026-01-02T03:04:05Z"),
        json!("9999999999999Ei"),
        json!("25%"),
        json!(-1),
        json!(0.1),
        json!(u64::MAX),
        json!(i64::MIN),
        json!(1e300),
        json!(true),
        json!([]),
        json!({}),
        json!([null, {}, []]),
        json!({"": {"": ""}}),
        json!({"name": "x", "name/": 1, "matchLabels": {"/": "="}}),
        json!(["kubernetes", "foregroundDeletion", "orphan", "a/b"]),
        deep,
    ];
    all.choose(random).cloned().unwrap_or_default()
}
