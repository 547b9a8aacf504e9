//! Objects that are stored but not acted on get a warning on every kind of write.

use super::{Session, text, warnings};
use crate::cluster::Cluster;
use crate::wire::Reply;

/// The kinds whose sample gets a warning.
const UNENFORCED: [&str; 2] = ["NetworkPolicy", "StorageVersionMigration"];

fn is_warned(reply: &Reply) -> bool {
    assert!(reply.code < 300, "{}", reply.text());
    let all = warnings(reply);
    all.iter()
        .any(|it| it.contains("is not enforced by Pintle"))
}

mod long {
    use super::*;

    #[test]
    fn every_write_of_an_unenforced_kind_warns() {
        let cluster = Cluster::start_quiet();
        let session = Session::new(&cluster);
        let samples = session.populate(|sample| {
            let created = session.json("POST", &sample.collection, &sample.object);
            let expected = UNENFORCED.contains(&text(&sample.object["kind"]));
            assert_eq!(is_warned(&created), expected, "{}", sample.path);
            created
        });
        for sample in &samples {
            let expected = UNENFORCED.contains(&text(&sample.object["kind"]));
            let (path, stored) = (&sample.path, session.get(&sample.path).value());
            let mut name = crate::writes::named(text(&stored["metadata"]["name"]));
            for field in ["apiVersion", "kind"] {
                name[field] = stored[field].clone();
            }
            for reply in [
                session.json("PUT", path, &stored),
                session.json("PATCH", path, &name),
                session.apply(path, &name),
            ] {
                assert_eq!(is_warned(&reply), expected, "{path}");
            }
        }
        let policy = "networkpolicy/sample";
        let printed = cluster.kubectl(&["label", "-n", "writes", policy, "a=b"]);
        let warning = "Warning: NetworkPolicy is not enforced by Pintle: the built-in pod network allows all traffic without the network-policy add-on";
        assert!(printed.ends_with(warning), "{printed}");
    }

    #[test]
    fn an_ingress_that_the_gateway_refuses_warns_and_one_of_another_class_does_not() {
        let cluster = Cluster::start_quiet();
        let kubectl = |line: &str| cluster.kubectl(&line.split(' ').collect::<Vec<_>>());
        let classes = cluster.dir().join("classes.json");
        let class = |name: &str, controller: &str| {
            serde_json::json!({
                "apiVersion": "networking.k8s.io/v1", "kind": "IngressClass",
                "metadata": {"name": name}, "spec": {"controller": controller},
            })
        };
        let (own, other) = (
            class("own", "pintle.io/gateway"),
            class("other", "example.com/other"),
        );
        std::fs::write(&classes, format!("{own}{other}")).unwrap();
        kubectl(&format!("create -f {}", classes.display()));
        // The warnings go by the cached classes.
        let await_cached = |text: &str| {
            let path = "/apis/networking.k8s.io/v1/ingressclasses?resourceVersion=0";
            harness::wait_until(|| cluster.admin().get(path).text().contains(text));
        };
        await_cached("example.com/other");
        let key = "haproxy.org/auth-type";
        let create = |name: &str, flags: &str| {
            kubectl(&format!("create ingress {name} --rule=a/*=web:80 {flags}"))
        };
        let warning = format!(
            "Warning: annotation {key} is not enforced by Pintle: it asks for authentication, so this Ingress is not served"
        );
        let warns = |printed: String| {
            assert!(
                printed.starts_with("ingress.networking.k8s.io/"),
                "{printed}"
            );
            printed.contains(&warning)
        };
        let password = format!("--annotation={key}=basic");
        assert!(warns(create("own", &format!("--class=own {password}"))));
        assert!(!warns(create(
            "other",
            &format!("--class=other {password}")
        )));
        assert!(!warns(create("no-class", &password)));
        kubectl("annotate ingressclass own ingressclass.kubernetes.io/is-default-class=true");
        await_cached("is-default-class");
        assert!(warns(kubectl("label ingress no-class a=b")));
        let off = create(
            "off",
            "--annotation=nginx.ingress.kubernetes.io/ssl-redirect=false",
        );
        assert_eq!(off, "ingress.networking.k8s.io/off created");
        assert!(warns(kubectl(&format!("annotate ingress off {key}=basic"))));
        let nginx = "--annotation=nginx.ingress.kubernetes.io";
        let flags = format!(
            "{nginx}/auth-type=basic {nginx}/auth-secret=default/users {nginx}/made-up=1 {nginx}/limit-rps=many"
        );
        let printed = create("mixed", &flags);
        assert_eq!(printed.matches("Warning: ").count(), 2, "{printed}");
        assert!(printed.contains(
        "limit-rps is not enforced by Pintle: its value must be a whole number, so it has no effect"
    ));
    }

    #[test]
    fn what_the_gateway_will_refuse_warns_until_it_is_allowed() {
        let cluster = Cluster::start_quiet();
        let kubectl = |line: &str| cluster.kubectl(&line.split(' ').collect::<Vec<_>>());
        let file = cluster.dir().join("objects.yaml");
        let objects = r#"
{apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: own}, spec: {controller: pintle.io/gateway}}
---
{apiVersion: v1, kind: Service, spec: {ports: [{port: 80}]}, metadata: {name: pintle-gateway, namespace: kube-system,
  annotations: {pintle.io/port-owners: '{"80": ["Gateway/default/main"]}'}}}"#;
        std::fs::write(&file, format!("---{objects}")).unwrap();
        kubectl(&format!("create -f {}", file.display()));
        kubectl("create namespace bank");
        kubectl("create ingress bank -n bank --class=own --rule=bank.test/api*=api:80");
        kubectl("create service externalname db --external-name=db.bank.svc");
        let create = "create ingress web --dry-run=server --class=own --rule=bank.test/*=db:80 --rule=/*=web:80 \
        --annotation=nginx.ingress.kubernetes.io/auth-url=http://login.test";
        let expected = [
            "list both in the gateway's setting sharedAddress",
            "backendHosts does not list login.test",
            "backendHosts does not list db.bank.svc",
            "Host bank.test belongs to another namespace",
            "rules without a host get no requests",
        ];
        // The warnings go by the cached objects.
        harness::wait_until(|| {
            let printed = kubectl(create);
            expected.iter().all(|it| printed.contains(it))
        });
        let late =
            "create service externalname api -n bank --external-name=nas.test --dry-run=server";
        assert!(kubectl(late).contains("backendHosts does not list nas.test"));

        kubectl("annotate ingress bank -n bank pintle.io/share-hosts-with=default");
        kubectl(
            "create configmap pintle-gateway -n kube-system --from-literal=sharedAddress=* --from-literal=backendHosts=*.test,db.bank.svc",
        );
        harness::wait_until(|| !kubectl(create).contains("Warning"));
    }
}
