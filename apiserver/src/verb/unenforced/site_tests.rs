//! Holds the list in `docs/reference/site-fields.md` against the schemas and the warnings.

use std::collections::BTreeSet;
use std::path::Path;

use api::schema::{Gvk, Shape, builtin};
use nginxcompat::{Effect, Options};
use serde_json::json;

use super::*;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Verdict {
    Honoured,
    Refused,
    Warned,
}

/// A field below `spec`, or an annotation.
#[derive(Debug)]
struct Entry {
    kind: String,
    name: String,
    /// The value that the verdict is for, if the page names one.
    value: Option<String>,
    verdict: Verdict,
}

/// A cluster whose IngressClass and GatewayClass have this controller.
struct Classes(&'static str);

impl Lookup for Classes {
    fn get(&self, _: &str, _: &str, _: &str, _: &str) -> Option<Value> {
        Some(json!({"spec": {"controllerName": self.0}}))
    }

    fn list(&self, _: &str, _: &str, _: &str) -> Vec<Value> {
        vec![json!({"spec": {"controller": self.0}})]
    }
}

fn read(path: &str) -> String {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    std::fs::read_to_string(root.join(path)).expect(path)
}

/// The entries of the tables in a section of the page.
fn entries(heading: &str) -> Vec<Entry> {
    let page = read("docs/reference/site-fields.md");
    let section = page.split("\n## ").find(|it| it.starts_with(heading));
    let rows = section.expect(heading).lines();
    let mut all = Vec::new();
    for row in rows.filter(|it| it.starts_with('|') && it.contains('`')) {
        let cells: Vec<_> = row.split('|').map(str::trim).collect();
        let verdict = match cells[3].split(':').next() {
            Some("honoured") => Verdict::Honoured,
            Some("refused") => Verdict::Refused,
            Some("warned") => Verdict::Warned,
            _ => panic!("no verdict in {row}"),
        };
        for text in cells[2].split('`').skip(1).step_by(2).flat_map(expand) {
            let mut parts = text.split('=').map(str::to_owned);
            let (name, value) = (parts.next().unwrap(), parts.next());
            all.extend(cells[1].split(", ").map(|kind| Entry {
                kind: kind.to_owned(),
                name: name.clone(),
                value: value.clone(),
                verdict,
            }));
        }
    }
    assert!(!all.is_empty(), "no entries under {heading}");
    all
}

/// Expands braces as a shell does, without nesting.
fn expand(text: &str) -> Vec<String> {
    let Some((before, rest)) = text.split_once('{') else {
        return vec![text.to_owned()];
    };
    let (choices, after) = rest.split_once('}').expect(text);
    choices
        .split(',')
        .flat_map(|it| expand(&format!("{before}{it}{after}")))
        .collect()
}

fn group(kind: &str) -> &'static str {
    match kind {
        "Service" => "",
        "Ingress" | "IngressClass" => NETWORKING,
        _ => GATEWAY_API,
    }
}

fn add_builtin_leaves(shape: &Shape, path: &str, leaves: &mut BTreeSet<String>) {
    match shape {
        Shape::List(list) => add_builtin_leaves(&list.item.shape, path, leaves),
        Shape::Object(id) => {
            for field in &builtin().get(*id).fields {
                add_builtin_leaves(&field.slot.shape, &format!("{path}.{}", field.json), leaves);
            }
        }
        _ => _ = leaves.insert(path.to_owned()),
    }
}

fn add_custom_leaves(schema: &Value, path: &str, leaves: &mut BTreeSet<String>) {
    if let Some(item) = schema.get("items") {
        add_custom_leaves(item, path, leaves);
    } else if let Some(fields) = schema["properties"].as_object() {
        for (name, field) in fields {
            add_custom_leaves(field, &format!("{path}.{name}"), leaves);
        }
    } else {
        leaves.insert(path.to_owned());
    }
}

/// Each leaf below `spec`, as `KIND.PATH`.
fn schema_leaves() -> BTreeSet<String> {
    let mut leaves = BTreeSet::new();
    for kind in ["Service", "Ingress", "IngressClass"] {
        let id = builtin().kind(&Gvk::new(group(kind), "v1", kind)).unwrap();
        let spec = builtin().get(id).field("spec").unwrap();
        add_builtin_leaves(&spec.slot.shape, kind, &mut leaves);
    }
    let crds: Value = serde_json::from_str(&read("node/gateway/src/crds.json")).unwrap();
    for crd in crds.as_object().unwrap().values() {
        let kind = crd["spec"]["names"]["kind"].as_str().unwrap();
        for version in crd["spec"]["versions"].as_array().unwrap() {
            let spec = &version["schema"]["openAPIV3Schema"]["properties"]["spec"];
            add_custom_leaves(spec, kind, &mut leaves);
        }
    }
    leaves
}

fn balanced(annotations: &Value) -> Value {
    json!({"metadata": {"annotations": annotations}, "spec": {"type": "LoadBalancer"}})
}

fn of_service(service: &Value) -> Vec<String> {
    own_warnings(("", "Service"), service, &Classes(CONTROLLER))
}

#[test]
fn every_field_has_one_verdict_and_every_verdict_a_field() {
    let mut unlisted = schema_leaves();
    for entry in entries("Fields") {
        let field = format!("{}.{}", entry.kind, entry.name);
        assert!(
            unlisted.remove(&field),
            "{field} does not exist, or is listed twice"
        );
    }
    assert!(
        unlisted.is_empty(),
        "docs/reference/site-fields.md lacks {unlisted:#?}"
    );
}

#[test]
fn a_field_gets_a_warning_if_the_page_says_so() {
    for entry in entries("Fields") {
        let mut object = json!({"spec": {"controller": CONTROLLER, "gatewayClassName": "own"}});
        let mut field = &mut object["spec"];
        for name in entry.name.split('.') {
            field = &mut field[name];
        }
        *field = match &entry.value {
            Some(value) => json!(value),
            None => json!({"a": "b"}),
        };
        let kind = (group(&entry.kind), entry.kind.as_str());
        let found = own_warnings(kind, &object, &Classes(CONTROLLER));
        let expected = usize::from(entry.verdict == Verdict::Warned);
        assert_eq!(found.len(), expected, "{entry:?}: {found:?}");
    }
}

#[test]
fn an_annotation_has_the_verdict_of_the_page() {
    for entry in entries("Annotations") {
        let key = entry.name.replace('*', "example");
        let value = entry.value.as_deref().unwrap_or("true");
        let verdict = match entry.kind.as_str() {
            "Service" => match of_service(&balanced(&json!({key.as_str(): value}))).first() {
                None => Verdict::Honoured,
                Some(it) if it.contains("no address") || it.contains("no requests") => {
                    Verdict::Refused
                }
                Some(_) => Verdict::Warned,
            },
            "Ingress" => match Options::parse("ns", [(key.as_str(), value)]).1.first() {
                None => Verdict::Honoured,
                Some(finding) if finding.effect == Effect::Ignored => Verdict::Warned,
                Some(_) => Verdict::Refused,
            },
            kind => {
                let spec = json!({"controller": CONTROLLER, "gatewayClassName": "own"});
                let object =
                    json!({"metadata": {"annotations": {key.as_str(): value}}, "spec": spec});
                match own_warnings((group(kind), kind), &object, &Classes(CONTROLLER)).first() {
                    None => Verdict::Honoured,
                    Some(it) if it.contains("does not serve") => Verdict::Refused,
                    Some(_) => Verdict::Warned,
                }
            }
        };
        assert_eq!(verdict, entry.verdict, "{entry:?}");
    }
}

#[test]
fn a_gateway_that_must_be_internal_is_told_that_it_is_not_served() {
    let annotations = json!({"networking.gke.io/load-balancer-type": "Internal"});
    let gateway =
        json!({"spec": {"gatewayClassName": "a", "infrastructure": {"annotations": annotations}}});
    let found = |controller: &'static str| {
        own_warnings((GATEWAY_API, "Gateway"), &gateway, &Classes(controller))
    };
    assert!(found(CONTROLLER)[0].contains("does not serve"));
    assert_eq!(found("example.test/other"), [""; 0]);
}

#[test]
fn what_belongs_to_another_implementation_gets_no_warning() {
    let mut service = balanced(&json!({"metallb.io/address-pool": "lan"}));
    service["metadata"]["labels"] = json!({"svccontroller.k3s.cattle.io/lbpool": "lan"});
    assert_eq!(of_service(&service).len(), 2);
    service["spec"]["loadBalancerClass"] = "example.test/other".into();
    assert_eq!(of_service(&service), [""; 0]);
    service["spec"] = json!({"type": "ClusterIP"});
    assert_eq!(of_service(&service), [""; 0]);

    let other = Classes("example.test/other");
    let service = balanced(&json!({"konghq.com/protocol": "https"}));
    assert_eq!(own_warnings(("", "Service"), &service, &other), [""; 0]);
    let class = json!({"spec": {"controller": other.0, "parameters": {"name": "a"}}});
    assert_eq!(
        own_warnings((NETWORKING, "IngressClass"), &class, &other),
        [""; 0]
    );
}

#[test]
fn a_value_that_keeps_nobody_out_closes_no_service() {
    let found = of_service(&balanced(&json!({
        "service.beta.kubernetes.io/aws-load-balancer-internal": "false",
        "service.beta.kubernetes.io/aws-load-balancer-scheme": "internet-facing",
        "service.beta.kubernetes.io/azure-allowed-ip-ranges": "",
        "service.cilium.io/src-ranges-policy": "allow",
    })));
    assert_eq!(found.len(), 4);
    assert!(!found.concat().contains("no address"), "{found:?}");
}

#[test]
fn source_ranges_on_the_gateways_service_are_told_what_stays_open() {
    let mut service = balanced(&json!({}));
    service["spec"]["loadBalancerSourceRanges"] = json!(["192.0.2.0/24"]);
    service["metadata"]["namespace"] = "kube-system".into();
    assert_eq!(of_service(&service), [""; 0]);
    service["metadata"]["name"] = "pintle-gateway".into();
    assert!(of_service(&service)[0].contains("the servers' own"));
}
