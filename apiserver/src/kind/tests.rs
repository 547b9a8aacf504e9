use api::resources::{Registry, Verb};
use api::schema::{Shape, TypeId, builtin as schema};

use super::builtin;

#[test]
fn every_stored_kind_has_a_strategy_for_each_of_its_updatable_subresources() {
    let registry = Registry::builtin();
    let stored = registry.resources().filter(|it| it.verbs.has(Verb::Update));
    for resource in stored {
        let kind = &resource.kind;
        let strategy = builtin(&resource.group, kind).unwrap_or_else(|| panic!("{kind}"));
        let served = resource.subresources.iter();
        let served = served.filter(|it| it.kind == *kind && it.verbs.has(Verb::Update));
        let served: Vec<&str> = served.map(|it| &*it.name).collect();
        let mut declared: Vec<&str> = strategy.subresources.iter().map(|it| it.name).collect();
        declared.sort_unstable();
        assert_eq!(declared, served, "{kind}");
        let is_scalable = resource.subresource("scale").is_some();
        assert_eq!(strategy.scale_selector.is_some(), is_scalable, "{kind}");
    }
}

/// Whether a path, with `*` for all items or entries, exists in a type.
fn exists(id: TypeId, path: &str) -> bool {
    let root = Shape::Object(id);
    let mut steps = path.split('/').filter(|step| !step.is_empty());
    let end = steps.try_fold(&root, |shape, step| match shape {
        Shape::Object(id) => schema().get(*id).field(step).map(|it| &it.slot.shape),
        Shape::List(list) if step == "*" => Some(&list.item.shape),
        Shape::Map(map) if step == "*" => Some(&map.value.shape),
        _ => None,
    });
    end.is_some()
}

#[test]
fn strategies_name_only_fields_that_exist() {
    for resource in Registry::builtin().resources() {
        let (Some(strategy), Some(id)) =
            (builtin(&resource.group, &resource.kind), resource.type_id)
        else {
            continue;
        };
        let disabled = strategy.disabled.iter().copied().flatten();
        let preserved = strategy.subresources.iter().flat_map(|it| it.preserved);
        let paths = disabled
            .chain(preserved)
            .chain(strategy.generation.unwrap_or_default())
            .chain(&strategy.pod_template);
        for path in paths {
            assert!(exists(id, path), "{} has no {path}", resource.kind);
        }
    }
}
