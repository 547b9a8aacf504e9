//! Tests of the pure parts of the aggregation layer.

use std::collections::BTreeMap;
use std::time::SystemTime;

use api::discovery::Extension;
use api::resources::Registry;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::autoregister::{Desired, Step, SyncPolicy, steps, wanted};
use super::available::{has_condition, is_available, precheck, set};
use super::registration::{Reference, Registration};
use super::*;
use crate::authn::{ClientRoots, FrontProxy};
use crate::extension_api::ReadHandler;
use crate::extension_api::available::Availability;
use crate::flags::Flags;
use crate::service_resolver::{of_endpoint, of_service};

/// An APIService with this label.
fn registered(name: &str, label: Option<&str>, priority: i64) -> Value {
    let (version, group) = name.split_once('.').unwrap();
    json!({
        "metadata": {"name": name, "labels": {"kube-aggregator.kubernetes.io/automanaged": label}},
        "spec": {"group": group, "version": version, "groupPriorityMinimum": priority, "versionPriority": 15},
    })
}

#[test]
fn built_in_groups_have_upstreams_priorities() {
    let all = wanted(&Registry::builtin());
    let find = |name: &str| {
        all.iter()
            .find(|it| it.name == name)
            .map(|it| it.priorities)
    };
    assert_eq!(find("v1."), Some((18_000, 1)));
    assert_eq!(find("v1.apps"), Some((17_800, 15)));
    assert_eq!(find("v2.autoscaling"), Some((17_500, 30)));
    assert_eq!(find("v1.apiregistration.k8s.io"), None);
    assert!(all.iter().all(|it| it.kept == SyncPolicy::OnStart));
}

#[test]
fn syncs_only_auto_managed_apiservices() {
    let of = |name: &str, kept| {
        let (version, group) = name.split_once('.').unwrap();
        Desired::new(group, version, (100, 15), kept)
    };
    let wanted = [
        of("v1.start", SyncPolicy::OnStart),
        of("v1.always", SyncPolicy::Always),
    ];
    let created = |steps: Vec<Step>| -> Vec<String> {
        let name = |step| match step {
            Step::Create(object) => object["metadata"]["name"].as_str().unwrap().to_owned(),
            other => format!("{other:?}"),
        };
        steps.into_iter().map(name).collect()
    };
    assert_eq!(
        created(steps(&wanted, &[], true)),
        ["v1.start", "v1.always"]
    );
    // A deleted built-in APIService is recreated only at the next start.
    assert_eq!(created(steps(&wanted, &[], false)), ["v1.always"]);
    let found = [
        registered("v1.start", Some("onstart"), 7),
        registered("v1.always", Some("true"), 100),
        registered("v1.old", Some("onstart"), 100),
        registered("v1.gone", Some("true"), 100),
        registered("v1.mine", None, 100),
    ];
    let spec = json!({"group": "start", "version": "v1", "groupPriorityMinimum": 100, "versionPriority": 15});
    let delete = |name: &str| Step::Delete(name.to_owned());
    assert_eq!(
        steps(&wanted, &found, true),
        [
            Step::Replace("v1.start".to_owned(), spec),
            delete("v1.old"),
            delete("v1.gone")
        ]
    );
    assert_eq!(steps(&wanted, &found, false), [delete("v1.gone")]);
}

fn reference() -> Reference {
    let spec = json!({
        "service": {"namespace": "n", "name": "s", "port": 443}, "caBundle": "YWJj", "group": "a", "version": "v1",
    });
    let registration = Registration::of(&json!({"metadata": {"name": "v1.a"}, "spec": spec}));
    registration.service.unwrap()
}

fn service(kind: &str) -> Value {
    json!({"metadata": {"name": "s"}, "spec": {
        "type": kind, "clusterIP": "10.0.0.9", "externalName": "example.com",
        "ports": [{"port": 80}, {"name": "https", "port": 443}],
    }})
}

fn slice(ready: bool, port: &str) -> Value {
    json!({
        "endpoints": [{"addresses": ["10.1.0.1"], "conditions": {"ready": ready}}],
        "ports": [{"name": port, "port": 8443}],
    })
}

#[test]
fn resolves_services_to_addresses() {
    assert_eq!(reference().ca_bundle, b"abc");
    assert_eq!(reference().host(), "s.n.svc");
    let address = |host: &str, port| Ok((host.to_owned(), port));
    assert_eq!(
        of_service(&service("ClusterIP"), 443),
        address("10.0.0.9", 443)
    );
    assert_eq!(
        of_service(&service("ExternalName"), 443),
        address("example.com", 443)
    );
    assert_eq!(
        of_service(&service("ClusterIP"), 444)
            .unwrap_err()
            .to_string(),
        "no service port 444 found for service \"s\""
    );
    let slices = [slice(false, "https"), slice(true, "https"), slice(true, "")];
    assert_eq!(
        of_endpoint(&service("ClusterIP"), &slices, 443),
        address("10.1.0.1", 8443)
    );
    assert_eq!(
        of_endpoint(&service("ClusterIP"), &slices[..1], 443)
            .unwrap_err()
            .to_string(),
        "no endpoints available for service \"s\""
    );
}

#[test]
fn reports_why_a_service_cannot_be_probed() {
    let reference = reference();
    let reason_for = |service: Option<&Value>, slices: &[Value]| {
        let verdict = precheck(&reference, service, slices).unwrap_err();
        assert!(!verdict.is_available);
        (verdict.reason, verdict.message)
    };
    let of = |reason, message: &str| (reason, message.to_owned());
    assert_eq!(
        reason_for(None, &[]),
        of("ServiceNotFound", "service/s in \"n\" is not present")
    );
    let mut other = service("ClusterIP");
    other["spec"]["ports"][1]["port"] = 444.into();
    assert_eq!(
        reason_for(Some(&other), &[]),
        of(
            "ServicePortError",
            "service/s in \"n\" is not listening on port 443"
        )
    );
    let own = service("ClusterIP");
    assert_eq!(
        reason_for(Some(&own), &[]),
        of(
            "EndpointsNotFound",
            "cannot find endpointslices for service/s in \"n\""
        )
    );
    assert_eq!(
        reason_for(Some(&own), &[slice(false, "https"), slice(true, "")]),
        of(
            "MissingEndpoints",
            "endpointslices for service/s in \"n\" have no addresses with port name \"https\""
        )
    );
    assert_eq!(
        precheck(&reference, Some(&own), &[slice(true, "https")]),
        Ok(())
    );
    assert_eq!(
        precheck(&reference, Some(&service("ExternalName")), &[]),
        Ok(())
    );
}

#[test]
fn condition_keeps_its_last_transition_time() {
    let mut object = json!({"spec": {}});
    let (gone, passed) = (
        Availability::not("ServiceNotFound", "a".to_owned()),
        Availability::passed(),
    );
    set(&mut object, &gone, "1");
    assert!(!is_available(&object) && has_condition(&object, &gone));
    let other = Availability::not("MissingEndpoints", "b".to_owned());
    assert!(!has_condition(&object, &other));
    set(&mut object, &other, "2");
    let since = |object: &Value| object["status"]["conditions"][0]["lastTransitionTime"].clone();
    assert_eq!(since(&object), "1");
    set(&mut object, &passed, "3");
    assert_eq!(since(&object), "3");
    assert!(is_available(&object));
    assert_eq!(object["status"]["conditions"].as_array().unwrap().len(), 1);
}

#[test]
fn merges_the_ca_bundles_of_several_servers() {
    let directory = tempfile::tempdir().unwrap();
    let names = pki::Names {
        node: "n".to_owned(),
        host: "h".to_owned(),
        ..pki::Names::default()
    };
    let pki = pki::ensure(directory.path(), &names, SystemTime::now()).unwrap();
    let path = |path: &std::path::Path| path.display().to_string();
    let flags = <Flags as clap::Parser>::try_parse_from([
        "kube-apiserver".to_owned(),
        format!("--client-ca-file={}", path(&pki.ca.cert)),
        format!(
            "--requestheader-client-ca-file={}",
            path(&pki.front_proxy_ca.cert)
        ),
    ])
    .unwrap();
    let mut proxy = FrontProxy::new(ClientRoots::parse(&pki.front_proxy_ca.cert_pem).unwrap());
    proxy.allowed = vec!["front".to_owned()];
    let trust = Trust::new(&flags, Some(&proxy)).unwrap();
    let now = Timestamp::now().as_second();
    let alone = trust.combined(&BTreeMap::new(), now);
    assert_eq!(alone["client-ca-file"].trim(), pki.ca.cert_pem.trim());
    assert_eq!(alone["requestheader-allowed-names"], "[\"front\"]");
    assert_eq!(
        alone["requestheader-username-headers"],
        "[\"X-Remote-User\"]"
    );
    assert_eq!(trust.combined(&alone, now), alone);

    // Go's certificate pools skip a block with headers, so it must not displace the plain one.
    let mut annotated = alone.clone();
    let with_header = alone["client-ca-file"].replacen('\n', "\nComment: a\n", 1);
    annotated.insert("client-ca-file".to_owned(), with_header);
    assert_eq!(trust.combined(&annotated, now), alone);

    // Another server has published before.
    let mut before = alone.clone();
    before.insert("client-ca-file".to_owned(), pki.store_ca.cert_pem.clone());
    before.insert(
        "requestheader-allowed-names".to_owned(),
        "[\"back\"]".to_owned(),
    );
    let both = trust.combined(&before, now);
    assert_eq!(both["requestheader-allowed-names"], "[\"back\",\"front\"]");
    assert_eq!(both["client-ca-file"].matches("BEGIN").count(), 2);
    // Expired certificates are no longer published.
    let in_20_years = now + 20 * 365 * 24 * 3600;
    assert_eq!(trust.combined(&both, in_20_years)["client-ca-file"], "");
}

#[test]
fn routes_paths_to_their_backends() {
    let answer: ReadHandler = Arc::new(|_| Box::pin(std::future::ready(Ok(Value::Null))));
    let api = Extension {
        group: "a.example".to_owned(),
        version: "v1".to_owned(),
        ..Extension::default()
    };
    let inner = Inner {
        api: api.clone(),
        answer,
    };
    let route = Route {
        api,
        open_api: None,
        to: Backend::Inner(inner),
    };
    let served = crate::registry::Served::builtin().beside(vec![Arc::new(route)]);
    for path in [
        "/apis/a.example/v1",
        "/apis/a.example/v1/",
        "/apis/a.example/v1/namespaces/n/things/t",
        "/openapi/v3/apis/a.example/v1",
    ] {
        assert!(served.route(path).is_some(), "{path}");
    }
    for path in [
        "/",
        "/apis",
        "/apis/a.example",
        "/apis/a.example/v2/things",
        "/api/v1/pods",
        "/openapi/v3",
        "/openapi/v2/apis/a.example/v1",
        "/openapi/v3/api/v1",
    ] {
        assert!(served.route(path).is_none(), "{path}");
    }
}

#[test]
fn an_in_process_api_is_served_without_an_apiservice_until_one_takes_over() {
    let inner = [Inner {
        api: Extension {
            group: "meter".to_owned(),
            version: "v1".to_owned(),
            group_priority: 100,
            version_priority: 15,
            resources: None,
        },
        answer: Arc::new(|_| Box::pin(async { Ok(Value::Null) })),
    }];
    let is_served = |objects: &[Value]| {
        let routes = controller::routes(objects, &Default::default(), &inner, &BTreeMap::new());
        routes
            .iter()
            .any(|route| matches!(route.to, Backend::Inner(_)))
    };
    assert!(is_served(&[]));
    let mut stored = registered("v1.meter", None, 100);
    assert!(!controller::is_leftover(&stored, &inner));
    stored["metadata"]["labels"].take();
    assert!(controller::is_leftover(&stored, &inner));
    stored["spec"]["service"] = json!({"namespace": "a", "name": "b"});
    assert!(!controller::is_leftover(&stored, &inner));
    assert!(!is_served(&[stored]));
}
