//! Tests that `pod_fields.txt` lists every field of a Pod. The kubelet would otherwise ignore a new one in silence.

use std::collections::{BTreeMap, BTreeSet};

use api::schema::builtin;

const OWNERS: &str = "kubelet apiserver scheduler gated windows unenforced";
const UNENFORCED: &str = include_str!("../../../docs/reference/unenforced.md");

fn fields(name: &str) -> BTreeSet<&'static str> {
    let id = builtin().named(&format!("io.k8s.api.core.v1.{name}"));
    let fields = builtin().get(id.expect(name)).fields.iter();
    fields.map(|field| &*field.json).collect()
}

#[test]
fn every_field_of_a_pod_has_an_owner() {
    let mut listed: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    listed.insert("EphemeralContainer", fields("Container"));
    let lines = include_str!("pod_fields.txt").lines();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let mut words = line.split_whitespace();
        let (name, owner) = (words.next().expect(line), words.next().expect(line));
        assert!(OWNERS.split(' ').any(|known| known == owner), "{line}");
        for field in words {
            let is_new = listed.entry(name).or_default().insert(field);
            assert!(is_new, "{name}.{field} is listed twice");
            assert!(
                owner != "unenforced" || UNENFORCED.contains(&format!("`{field}`")),
                "docs/reference/unenforced.md lacks `{field}`"
            );
        }
    }
    for (name, listed) in listed {
        let actual = fields(name);
        let missing = Vec::from_iter(actual.difference(&listed));
        assert!(
            missing.is_empty(),
            "decide what a node does with {missing:?} of {name}, and say so in node/kubelet/src/pod_fields.txt"
        );
        let gone = Vec::from_iter(listed.difference(&actual));
        assert!(gone.is_empty(), "{name} has no fields {gone:?}");
    }
}
