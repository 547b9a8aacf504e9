use super::*;

fn identity(namespace: &str, name: &str) -> Identity {
    Identity {
        api_version: "v1".to_owned(),
        kind: "ConfigMap".to_owned(),
        name: name.to_owned(),
        uid: name.into(),
        namespace: namespace.to_owned(),
    }
}

fn owner(name: &str, blocks: bool) -> Owner {
    Owner {
        api_version: "v1".to_owned(),
        kind: "ConfigMap".to_owned(),
        name: name.to_owned(),
        uid: name.into(),
        blocks,
    }
}

fn observed(name: &str, owners: &[Owner]) -> Observed {
    Observed {
        identity: identity("n", name),
        owners: owners.iter().cloned().collect(),
        deleting: false,
        orphan: false,
        foreground: false,
    }
}

fn examine(name: &str) -> Effect {
    Effect::Examine(name.into())
}

#[test]
fn an_unobserved_owner_is_examined_and_its_absence_propagated() {
    let mut graph = Graph::default();
    assert_eq!(
        graph.observe(&observed("d", &[owner("o", false)])),
        [examine("o")]
    );
    assert!(graph.node("o").unwrap().is_virtual);
    let absent = identity("n", "o");
    assert_eq!(
        graph.absent(&absent),
        [Effect::Absent(absent.clone()), examine("d")]
    );
    assert!(graph.node("o").is_none());
    assert_eq!(graph.absent(&absent), []);
}

#[test]
fn the_references_to_an_owner_are_found_in_their_order() {
    let listed = [("c", false), ("b", true), ("a", false), ("b", false)];
    let references = References::from_iter(listed.map(|(name, blocks)| owner(name, blocks)));
    assert_eq!(references.to("a"), [owner("a", false)]);
    assert_eq!(references.to("b"), [owner("b", true), owner("b", false)]);
    assert_eq!(references.to("c"), [owner("c", false)]);
    assert_eq!(references.to("bb"), []);
}

#[test]
fn a_virtual_owner_becomes_real() {
    let mut graph = Graph::default();
    graph.observe(&observed("d", &[owner("o", false)]));
    assert_eq!(graph.observe(&observed("o", &[])), []);
    assert!(!graph.node("o").unwrap().is_virtual);
    assert!(graph.node("o").unwrap().dependents.contains("d"));
}

#[test]
fn dependents_of_a_deleted_owner_are_examined() {
    let mut graph = Graph::default();
    graph.observe(&observed("o", &[]));
    assert_eq!(graph.observe(&observed("d", &[owner("o", false)])), []);
    let gone = identity("n", "o");
    assert_eq!(
        graph.observe_deletion(&gone),
        [Effect::Absent(gone), examine("d")]
    );
    assert_eq!(graph.observe_deletion(&identity("n", "d")), []);
    assert!(graph.nodes.is_empty());
}

#[test]
fn added_and_removed_references_update_the_graph() {
    let mut graph = Graph::default();
    for name in ["a", "b"] {
        graph.observe(&observed(name, &[]));
    }
    graph.observe(&observed("d", &[owner("a", true)]));
    let effects = graph.observe(&observed("d", &[owner("b", false)]));
    assert_eq!(effects, [examine("a")]);
    assert!(graph.node("a").unwrap().dependents.is_empty());
    assert!(graph.node("b").unwrap().dependents.contains("d"));
    assert_eq!(graph.observe(&observed("d", &[owner("b", true)])), []);
    assert_eq!(
        graph.observe(&observed("d", &[owner("b", false)])),
        [examine("b")]
    );
    assert_eq!(graph.observe(&observed("d", &[owner("b", false)])), []);
}

#[test]
fn foreground_deletion_examines_dependents_once() {
    let mut graph = Graph::default();
    graph.observe(&observed("o", &[]));
    graph.observe(&observed("d", &[owner("o", true)]));
    graph.observe(&observed("e", &[owner("o", false)]));
    let foreground = Observed {
        deleting: true,
        foreground: true,
        ..observed("o", &[])
    };
    assert_eq!(
        graph.observe(&foreground),
        [examine("d"), examine("e"), examine("o")]
    );
    assert_eq!(graph.observe(&foreground), []);
    let node = graph.node("o").unwrap();
    assert!(node.deletes_dependents && node.deleting);
    let blocking: Vec<&str> = graph
        .blocking(node)
        .map(|node| &*node.identity.uid)
        .collect();
    assert_eq!(blocking, ["d"]);
    // The owner is examined again when a dependent is deleted.
    assert_eq!(graph.observe_deletion(&identity("n", "d")), [examine("o")]);
}

#[test]
fn orphaning_begins_once() {
    let mut graph = Graph::default();
    graph.observe(&observed("o", &[]));
    let with_finalizer = Observed {
        orphan: true,
        ..observed("o", &[])
    };
    assert_eq!(graph.observe(&with_finalizer), []);
    let deleting = Observed {
        deleting: true,
        ..with_finalizer
    };
    assert_eq!(graph.observe(&deleting), [Effect::Orphan("o".into())]);
    assert_eq!(graph.observe(&deleting), []);
}

#[test]
fn an_object_first_observed_with_the_orphan_finalizer_is_processed() {
    let mut graph = Graph::default();
    let deleting = Observed {
        deleting: true,
        orphan: true,
        foreground: true,
        ..observed("o", &[])
    };
    assert_eq!(graph.observe(&deleting), [Effect::Orphan("o".into())]);
    assert!(!graph.node("o").unwrap().deletes_dependents);
}

#[test]
fn an_invalid_reference_does_not_hide_an_owner_in_another_namespace() {
    let mut graph = Graph::default();
    graph.observe(&observed("a", &[]));
    graph.observe(&Observed {
        identity: identity("other", "z"),
        ..observed("z", &[])
    });
    let misnamed = Owner {
        name: "wrong".into(),
        ..owner("a", false)
    };
    let effects = graph.observe(&observed("d", &[owner("z", false), misnamed]));
    let cross_namespace = Effect::InvalidNamespace {
        dependent: identity("n", "d"),
        owner: owner("z", false),
    };
    assert_eq!(effects, [cross_namespace, examine("d")]);
}

#[test]
fn an_owner_in_another_namespace_is_reported() {
    let mut graph = Graph::default();
    graph.observe(&Observed {
        identity: identity("other", "o"),
        ..observed("o", &[])
    });
    let effects = graph.observe(&observed("d", &[owner("o", false)]));
    let cross_namespace = Effect::InvalidNamespace {
        dependent: identity("n", "d"),
        owner: owner("o", false),
    };
    assert_eq!(effects, [cross_namespace.clone(), examine("d")]);
    // And the other way round: the dependent first.
    let mut graph = Graph::default();
    graph.observe(&observed("d", &[owner("o", false)]));
    let effects = graph.observe(&Observed {
        identity: identity("other", "o"),
        ..observed("o", &[])
    });
    assert_eq!(effects, [cross_namespace, examine("d")]);
}

#[test]
fn the_absence_in_one_namespace_leaves_dependents_of_others() {
    let mut graph = Graph::default();
    graph.observe(&observed("d", &[owner("o", false)]));
    let elsewhere = Observed {
        identity: identity("other", "e"),
        owners: References::from_iter([owner("o", false)]),
        ..observed("e", &[])
    };
    assert_eq!(graph.observe(&elsewhere), [examine("e")]);
    let absent = identity("n", "o");
    let effects = graph.absent(&absent);
    assert_eq!(
        effects,
        [
            Effect::Absent(absent),
            examine("d"),
            Effect::ExamineLater("o".into())
        ]
    );
    let node = graph.node("o").unwrap();
    assert_eq!(node.identity, identity("other", "o"));
    assert!(node.is_virtual);
}

#[test]
fn the_absence_of_a_wrong_name_does_not_remove_a_real_owner() {
    let mut graph = Graph::default();
    graph.observe(&observed("o", &[]));
    let wrong = Owner {
        name: "wrong".to_owned(),
        ..owner("o", false)
    };
    assert_eq!(
        graph.observe(&observed("d", std::slice::from_ref(&wrong))),
        [examine("d")]
    );
    let absent = wrong.within("n");
    assert_eq!(
        graph.absent(&absent),
        [Effect::Absent(absent.clone()), examine("d")]
    );
    assert!(graph.node("o").is_some());
}

#[test]
fn identities_of_an_absent_owner_are_tried_in_turn() {
    let mut graph = Graph::default();
    for (dependent, name) in [("d", "b"), ("e", "c"), ("f", "a")] {
        let named = Owner {
            name: name.to_owned(),
            ..owner("o", false)
        };
        graph.observe(&observed(dependent, &[named]));
    }
    let mut tried = Vec::new();
    for _ in 0..4 {
        let identity = graph.node("o").unwrap().identity.clone();
        tried.push(identity.name.clone());
        graph.absent(&identity);
    }
    assert_eq!(tried, ["b", "c", "a", "b"]);
}

#[test]
fn an_ownership_cycle_is_tolerated() {
    let mut graph = Graph::default();
    graph.observe(&observed("a", &[owner("b", true)]));
    graph.observe(&observed("b", &[owner("a", true)]));
    graph.observe(&observed("self", &[owner("self", true)]));
    let effects = graph.observe_deletion(&identity("n", "a"));
    assert!(effects.contains(&examine("b")));
    graph.observe_deletion(&identity("n", "self"));
    graph.observe_deletion(&identity("n", "b"));
    assert!(graph.nodes.is_empty(), "{graph:?}");
}

mod at_random {
    use proptest::prelude::*;

    use super::*;

    const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

    #[derive(Clone, Debug)]
    enum Step {
        Observe(Observed),
        Vanish(Identity),
        Absent(Identity),
    }

    fn any_identity() -> impl Strategy<Value = Identity> {
        (0..NAMES.len(), prop_oneof!["n", "m", ""], 0..NAMES.len()).prop_map(
            |(uid, namespace, name)| Identity {
                uid: NAMES[uid].into(),
                ..super::identity(&namespace, NAMES[name])
            },
        )
    }

    fn any_step() -> impl Strategy<Value = Step> {
        let owner = (any_identity(), any::<bool>()).prop_map(|(identity, blocks)| Owner {
            uid: identity.uid.clone(),
            ..super::owner(&identity.name, blocks)
        });
        let flags = any::<(bool, bool, bool)>();
        let observed = (
            any_identity(),
            proptest::collection::vec(owner, 0..4),
            flags,
        )
            .prop_map(
                |(identity, owners, (deleting, orphan, foreground))| Observed {
                    identity,
                    owners: References::from_iter(owners),
                    deleting,
                    orphan,
                    foreground,
                },
            );
        prop_oneof![
            3 => observed.prop_map(Step::Observe),
            1 => any_identity().prop_map(Step::Vanish),
            1 => any_identity().prop_map(Step::Absent),
        ]
    }

    proptest! {
        /// Every dependent is a node that references its owner, and virtual nodes have no owners.
        #[test]
        fn dependents_exist_and_reference_their_owners(steps in proptest::collection::vec(any_step(), 0..40)) {
            let mut graph = Graph::default();
            for step in steps {
                match step {
                    Step::Observe(observed) => {
                        graph.observe(&observed);
                        prop_assert!(!graph.node(&observed.identity.uid).unwrap().is_virtual);
                    }
                    Step::Vanish(identity) => {
                        graph.observe_deletion(&identity);
                        prop_assert!(graph.node(&identity.uid).is_none());
                    }
                    Step::Absent(identity) => {
                        graph.absent(&identity);
                    }
                }
                for (uid, node) in &graph.nodes {
                    prop_assert_eq!(uid, &node.identity.uid);
                    prop_assert!(!node.is_virtual || node.owners.is_empty());
                    for dependent in &node.dependents {
                        // A deleted dependent has been removed from its owners.
                        let dependent = graph.node(dependent).unwrap();
                        prop_assert!(dependent.owners.iter().any(|owner| owner.uid == *uid));
                    }
                }
            }
        }
    }
}

#[test]
fn only_a_live_owner_in_its_namespace_anchors_an_object() {
    let mut deleting = observed("o", &[]);
    deleting.deleting = true;
    let mut elsewhere = observed("o", &[]);
    elsewhere.identity.namespace = "m".to_owned();
    let mut misnamed = observed("o", &[]);
    misnamed.identity.name = "p".to_owned();
    for (candidate, expected) in [
        (observed("o", &[]), true),
        (observed("unrelated", &[]), false),
        (deleting, false),
        (elsewhere, false),
        (misnamed, false),
    ] {
        let mut graph = Graph::default();
        graph.observe(&observed("d", &[owner("o", false)]));
        graph.observe(&candidate);
        let is_anchored = graph.is_anchored(graph.node("d").unwrap());
        assert_eq!(is_anchored, expected, "{candidate:?}");
    }
}
