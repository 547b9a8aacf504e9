use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, SeedableRng as _};
use serde_json::{Value, json};

use super::*;
use crate::network_policy::group::Groups;
use crate::network_policy::model::selects;
use crate::network_policy::received::{Reader, Received};

fn policy(name: &str, spec: &Value) -> Arc<Policy> {
    Arc::new(Policy::of(
        serde_json::from_value(json!({"metadata": {"name": name}, "spec": spec})).unwrap(),
    ))
}

fn key(namespace: &str, name: &str) -> Key {
    Key {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    }
}

fn labels(app: &str) -> Labels {
    [("app".to_owned(), app.to_owned())].into()
}

fn pod(app: &str, node: &str, host: u8) -> PodInfo {
    PodInfo {
        node: node.to_owned(),
        labels: labels(app),
        ips: (host > 0)
            .then_some([10, 0, 0, host].into())
            .into_iter()
            .collect(),
        ports: vec![("http".to_owned(), nftables::TCP, 80 + u16::from(host % 2))],
        ..PodInfo::default()
    }
}

/// Nodes of other releases depend on these lines, IDs included.
#[test]
fn a_node_receives_only_the_addresses_that_its_pods_need() {
    let mut index = Index::default();
    let from = json!([{"podSelector": {"matchLabels": {"app": "web"}}}]);
    let spec = json!({"podSelector": {"matchLabels": {"app": "db"}}, "policyTypes": ["Ingress"], "ingress": [{"from": from}]});
    index.set_policy(&key("shop", "p"), Some(policy("p", &spec)));
    index.set_pod(&key("shop", "db"), Some(pod("db", "one", 0)));
    index.set_pod(&key("shop", "web"), Some(pod("web", "two", 2)));
    index.subscribe(&"one".into());
    index.subscribe(&"two".into());
    index.set_pod(&key("other", "web"), Some(pod("web", "two", 3)));
    index.set_pod(&key("shop", "web"), Some(pod("web", "two", 4)));
    index.set_pod(&key("shop", "db"), None);
    let mut lines = index.take_lines();
    let is_of_policies =
        |line: &Bytes| line.starts_with(b"{\"policy\"") || line.starts_with(b"{\"assign\"");
    for lines in lines.values_mut() {
        lines.retain(|it| !is_of_policies(it));
    }
    let expected = r#"{"set":["ID",[["10.0.0.2",0]]]}
"synced"
{"add":["ID",[["10.0.0.4",0]]]}
{"remove":["ID",[["10.0.0.2",0]]]}
{"drop":"ID"}
"#;
    assert_eq!(
        String::from_utf8(lines["one"].concat()).unwrap(),
        expected.replace("ID", "shop/3f6816cbe2e83f3123837b8d0394f909")
    );
    assert_eq!(lines["two"], ["\"synced\"\n"]);
    assert!(index.groups.is_empty());
}

#[derive(Default)]
struct Model {
    namespaces: BTreeMap<String, Option<Arc<Labels>>>,
    policies: BTreeMap<Key, Option<Arc<Policy>>>,
    pods: BTreeMap<Key, Option<PodInfo>>,
}

impl Model {
    fn policies_of(&self, pod: &PodInfo) -> BTreeMap<String, Arc<Policy>> {
        let own = self
            .policies
            .iter()
            .filter(|it| it.0.namespace == pod.namespace);
        own.filter_map(|(key, it)| Some((key.name.clone(), it.clone()?)))
            .filter(|it| selects(&it.1.pods, &pod.labels))
            .collect()
    }

    fn groups_of(&self, node: &str) -> Groups {
        let pods = || {
            self.pods
                .iter()
                .filter_map(|(key, it)| Some((&key.namespace, it.as_ref()?)))
        };
        let mut groups = Groups::default();
        for (owner, policy) in self
            .policies
            .iter()
            .filter_map(|(key, it)| Some((&key.namespace, it.as_ref()?)))
        {
            if !pods().any(|(namespace, it)| {
                namespace == owner && it.node == node && selects(&policy.pods, &it.labels)
            }) {
                continue;
            }
            for spec in GroupSpec::of_policy(policy) {
                let in_scope =
                    |name: &String| match (&spec.selection.namespaces, self.namespaces.get(name)) {
                        (None, _) => name == owner,
                        (Some(selector), Some(Some(labels))) => selects(selector, labels),
                        _ => false,
                    };
                let selected = pods().filter(|(namespace, it)| {
                    in_scope(namespace) && selects(&spec.selection.pods, &it.labels)
                });
                let members = selected.flat_map(|(_, it)| spec.members(&it.ips, &it.ports));
                groups.apply(Message::Set(spec.id(owner), members.collect()));
            }
        }
        groups
    }
}

#[test]
fn the_stream_equals_a_full_computation_after_random_changes() {
    let random = &mut StdRng::seed_from_u64(1);
    let (mut index, mut model) = (Index::default(), Model::default());
    let mut received: BTreeMap<Node, (Reader, Option<Received>)> = BTreeMap::new();
    for step in 0..4000 {
        let [namespace, name, app, other, node] =
            [(); 5].map(|()| *["a", "b", "c"].choose(random).unwrap());
        let (key, exists) = (key(namespace, name), random.random_bool(0.7));
        match random.random_range(0..10) {
            0 => {
                index.subscribe(&node.into());
                received.insert(node.into(), (Reader::default(), None));
            }
            1 => {
                let labels = exists.then(|| Arc::new(labels(app)));
                index.set_namespace(namespace, labels.clone());
                model.namespaces.insert(key.namespace, labels);
            }
            2 | 3 => {
                let selector = json!({"matchLabels": {"app": other}});
                let rules = [
                    json!({"to": [{"podSelector": selector}]}),
                    json!({"to": [{"namespaceSelector": selector}], "ports": [{"port": "http"}]}),
                    json!({"ports": [{"port": "http"}]}),
                ];
                let spec = json!({"podSelector": {"matchLabels": {"app": app}}, "policyTypes": ["Egress"], "egress": [rules.choose(random)]});
                let policy = exists.then(|| policy(name, &spec));
                index.set_policy(&key, policy.clone());
                model.policies.insert(key, policy);
            }
            _ => {
                let pod = exists.then(|| PodInfo {
                    namespace: namespace.to_owned(),
                    name: name.to_owned(),
                    uid: other.to_owned(),
                    ..pod(app, node, random.random_range(0..5))
                });
                index.set_pod(&key, pod.clone());
                model.pods.insert(key, pod);
            }
        }
        if random.random_bool(0.5) {
            continue;
        }
        let mut lines = index.take_lines();
        for (node, (reader, state)) in &mut received {
            for line in lines.remove(node).unwrap_or_default() {
                reader.read(&line, state).unwrap();
            }
            let state = state.as_ref().unwrap();
            assert_eq!(state.groups, model.groups_of(node), "step {step}");
            for pod in model.pods.values().flatten() {
                let expected = (pod.node == **node).then(|| model.policies_of(pod));
                assert_eq!(state.assignments.of(pod), expected, "step {step}");
            }
        }
    }
    received.keys().for_each(|node| index.unsubscribe(node));
    assert!(index.groups.is_empty());
}

#[test]
fn replicas_and_unrelated_pods_do_not_count_against_a_selector() {
    for (operator, members) in [("In", 1), ("NotIn", 2100)] {
        let mut index = Index::default();
        index.set_namespace("shop", Some(Arc::default()));
        for number in 0..2100 {
            let mut peer = pod("web", "two", 0);
            peer.ips = vec![Ipv4Addr::from_bits(number).into()];
            if operator == "In" {
                peer.labels.insert("index".to_owned(), number.to_string());
            }
            index.set_pod(&key("shop", &number.to_string()), Some(peer));
        }
        index.set_pod(&key("shop", "db"), Some(pod("v1", "one", 1)));
        // These times the pods are more than the limit of comparisons.
        let values: Vec<_> = (0..5000).map(|it| format!("v{it}")).collect();
        let pods =
            json!({"matchExpressions": [{"key": "app", "operator": operator, "values": values}]});
        let from = json!([{"namespaceSelector": {}, "podSelector": pods}]);
        let spec = json!({"policyTypes": ["Ingress"], "ingress": [{"from": from}]});
        index.set_policy(&key("shop", "p"), Some(policy("p", &spec)));
        index.subscribe(&"one".into());
        let first = serde_json::from_slice(&index.take_lines()["one"][0]).unwrap();
        assert!(
            matches!(&first, Message::Set(_, all) if all.len() == members),
            "{first:?}"
        );
    }
}

#[test]
fn a_broad_selector_is_charged_up_to_a_cap() {
    let mut index = Index::default();
    for number in 0..20_100_u32 {
        let name = number.to_string();
        let mut peer = pod(&name, "two", 0);
        peer.ips = vec![
            Ipv4Addr::from_bits(number).into(),
            Ipv6Addr::from_bits(number.into()).into(),
        ];
        index.set_pod(&key("shop", &name), Some(peer));
    }
    let pods = json!({"matchExpressions": [{"key": "app", "operator": "Exists"}]});
    let spec = json!({"policyTypes": ["Ingress"], "ingress": [{"from": [{"podSelector": pods}]}]});
    let broad = policy("p", &spec);
    let peers = GroupSpec::of_policy(&broad).next().unwrap();
    let mut budget = Budget::default();
    for _ in 0..500 {
        let outcome = index
            .groups
            .obtain("shop", peers.clone(), &index.namespaces, &mut budget);
        assert_eq!(outcome.err(), None);
    }
    assert!(budget.spend(Limit::Comparisons, 1).is_err());

    let mut budget = Budget::default();
    let group = index
        .groups
        .obtain("shop", peers, &index.namespaces, &mut budget)
        .unwrap();
    let mut join = || group.join(&"one".into(), &mut budget, &mut index.pending);
    for _ in 0..32 {
        assert_eq!(join(), Ok(()));
    }
    assert_eq!(join(), Err(Limit::Members));
}
