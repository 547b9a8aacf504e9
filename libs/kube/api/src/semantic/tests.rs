use serde_json::{Map, json};

use super::*;
use crate::wire::{normalize, protobuf};

fn pod_spec() -> TypeId {
    builtin().named("io.k8s.api.core.v1.PodSpec").unwrap()
}

#[test]
fn only_equal_quantities_are_aligned() {
    let spec =
        |text: &str, cpu: &str| json!({"hostname": text, "overhead": {"memory": text, "cpu": cpu}});
    let mut object = spec("1Ki", "1");
    align_quantities(pod_spec(), &mut object, &spec("1024", "2"));
    assert_eq!(
        object,
        json!({"hostname": "1Ki", "overhead": {"memory": "1024", "cpu": "1"}})
    );
}

#[test]
fn an_empty_struct_is_not_an_absent_one() {
    let spec = |sources: Value, empty_dir: Value| json!({"volumes": [{"projected": {"sources": sources}}, {"emptyDir": empty_dir}]});
    let mut object = spec(json!([]), json!({}));
    align_empty(pod_spec(), &mut object, &spec(Value::Null, Value::Null));
    assert_eq!(object, spec(Value::Null, json!({})));
}

/// A value with every field present, and empty collections and zero values from `depth` on.
fn hollow(shape: &Shape, depth: usize) -> Value {
    match shape {
        Shape::Object(_) if depth == 0 => json!({}),
        Shape::Object(id) => {
            let fields = builtin().get(*id).fields.iter();
            let stored = fields.filter(|field| field.number != 0);
            let fields: Map<String, Value> = stored
                .map(|field| (field.json.to_string(), hollow(&field.slot.shape, depth - 1)))
                .collect();
            fields.into()
        }
        Shape::List(of) if depth > 0 => json!([hollow(&of.item.shape, depth - 1)]),
        Shape::Map(of) if depth > 0 => json!({"a": hollow(&of.value.shape, depth - 1)}),
        Shape::List(_) | Shape::Strings => json!([]),
        Shape::Map(_) | Shape::Raw | Shape::Fields | Shape::Any => json!({}),
        Shape::Bool => false.into(),
        Shape::Int32 | Shape::Int64 | Shape::Double => 0.into(),
        Shape::String | Shape::Bytes | Shape::IntOrString => "".into(),
        Shape::Quantity => "0.5Ki".into(),
        Shape::Time => "2026-01-02T04:04:05.5+01:00".into(),
        _ => Value::Null,
    }
}

#[test]
fn every_type_equals_itself_after_protobuf() {
    let mut changed = 0;
    let types = builtin().types();
    for (id, of) in types.filter(|(_, of)| of.name.starts_with("io.k8s.api.")) {
        for depth in 1..=3 {
            let mut object = hollow(&Shape::Object(id), depth);
            normalize(builtin(), id, &mut object).unwrap();
            let bytes = protobuf::write(builtin(), id, &object).unwrap();
            let mut stored = protobuf::read(builtin(), id, &bytes).unwrap();
            changed += usize::from(object != stored);
            align_empty(id, &mut object, &stored);
            align_quantities(id, &mut stored, &object);
            assert_eq!(object, stored, "{}", of.name);
        }
    }
    assert!(changed > 20, "{changed}");
}
