//! Conversion webhooks, for a CRD whose `v1` has `spec.inches` and `v2` has `spec.feet`.

use std::sync::Arc;

use http::Method;
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::support::{ApiServer, Client, Mock, Response, is_real, until};

const CRD: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/pins.example.com";
const V1: &str = "/apis/example.com/v1/pins";
const V2: &str = "/apis/example.com/v2/pins";

/// Changes the webhook's response.
type Fault = fn(&mut Value);

struct Fixture {
    server: ApiServer,
    mock: Mock,
    fault: Arc<Mutex<Fault>>,
    /// The number of objects in each conversion, and the requests of the admission webhook.
    calls: Arc<Mutex<Vec<Value>>>,
}

fn convert(mut object: Value, to: &Value) -> Value {
    object["apiVersion"] = to.clone();
    object["metadata"]["generation"] = 99.into();
    let is_a = object["metadata"]["name"] == "a";
    // Field management also converts objects that it has pruned.
    let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut) else {
        return object;
    };
    if let Some(inches) = spec.remove("inches") {
        spec.insert("feet".into(), (inches.as_i64().unwrap() / 12).into());
    } else if let Some(feet) = spec.remove("feet") {
        spec.insert("inches".into(), (feet.as_i64().unwrap() * 12).into());
    }
    if is_a {
        spec.insert("unknown".into(), true.into());
    }
    object
}

impl Fixture {
    async fn start() -> Self {
        let fault = Arc::new(Mutex::new((|_| ()) as Fault));
        let calls = Arc::new(Mutex::new(Vec::new()));
        let (current, recorded) = (fault.clone(), calls.clone());
        let mock = Mock::json(move |path, review| {
            let request = &review["request"];
            let mut response = json!({"uid": request["uid"]});
            if path == "/admit" {
                recorded.lock().push(request.clone());
                // [{"op":"add","path":"/spec/inches","value":120}]
                let patch = "W3sib3AiOiJhZGQiLCJwYXRoIjoiL3NwZWMvaW5jaGVzIiwidmFsdWUiOjEyMH1d";
                response = json!({"uid": request["uid"], "allowed": true, "patchType": "JSONPatch", "patch": patch});
            } else {
                let objects = request["objects"].as_array().unwrap();
                recorded.lock().push(objects.len().into());
                let to = &request["desiredAPIVersion"];
                response["convertedObjects"] = objects.iter().map(|it| convert(it.clone(), to)).collect();
                response["result"] = json!({"status": "Success"});
                current.lock()(&mut response);
            }
            json!({"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response})
        })
        .await;
        let version = |name: &str, field: &str| {
            let fields = json!({field: {"type": "integer"}, "color": {"type": "string"}});
            let schema = json!({"type": "object", "properties": {"spec": {"type": "object", "properties": fields}}});
            let path = format!(".spec.{field}");
            json!({"name": name, "served": true, "storage": name == "v1", "schema": {"openAPIV3Schema": schema},
                "selectableFields": [{"jsonPath": path}],
                "additionalPrinterColumns": [{"name": "Length", "type": "integer", "jsonPath": path}],
                "subresources": {"scale": {"specReplicasPath": path, "statusReplicasPath": ".status.replicas"}}})
        };
        let config = json!({"url": mock.url("/convert"), "caBundle": mock.ca_bundle()});
        let conversion = json!({"strategy": "Webhook", "webhook": {"conversionReviewVersions": ["v1"], "clientConfig": config}});
        let spec = json!({"group": "example.com", "scope": "Cluster", "names": {"plural": "pins", "kind": "Pin"},
            "conversion": conversion, "versions": [version("v1", "inches"), version("v2", "feet")]});
        let server = ApiServer::start(&[]).await;
        let crd = json!({"metadata": {"name": "pins.example.com"}, "spec": spec});
        server.client.create_crd(&crd).await;
        Self {
            server,
            mock,
            fault,
            calls,
        }
    }

    /// Returns an object as etcd has it.
    async fn stored(&self, name: &str) -> Value {
        let url = self.server.environment.etcd.client_url();
        let route = apiserver::storage::route::to_servers(&[url], None).unwrap();
        let key = format!("/registry/example.com/pins/{name}");
        let (stored, _) = apiserver::storage::Store::new(route)
            .get(key.as_bytes())
            .await
            .unwrap();
        serde_json::from_slice(&stored.unwrap().value).unwrap()
    }
}

fn pin(version: &str, name: &str, spec: Value) -> Value {
    let mut pin = json!({"apiVersion": format!("example.com/{version}"), "kind": "Pin", "metadata": {"name": name}});
    pin["spec"] = spec;
    pin
}

fn names(list: &Value) -> Vec<&str> {
    let items = list["items"].as_array().unwrap().iter();
    items
        .map(|it| it["metadata"]["name"].as_str().unwrap())
        .collect()
}

async fn accepting(client: &Client, path: &str, form: &str) -> Response {
    let accept = format!("application/json;as={form};g=meta.k8s.io;v=v1");
    Response::of(client.request(Method::GET, path).header("accept", accept)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn reads_and_watches_convert_before_they_select() {
    let fixture = Fixture::start().await;
    let client = &fixture.server.client;
    for (name, inches) in [("a", 12), ("b", 24), ("c", 36), ("d", 24), ("e", 24)] {
        client
            .post(V1, &pin("v1", name, json!({"inches": inches})))
            .await
            .ok();
    }
    until("v2 is listed", async || client.get(V2).await.code == 200).await;
    let list = client.get(V2).await.ok();
    if !is_real() {
        assert_eq!(*fixture.calls.lock(), [5], "one batch serves both lists");
    }
    let first = client.get(&format!("{V2}/a")).await.ok();
    assert_eq!(list["items"][0], first);
    assert_eq!(
        (&first["apiVersion"], &first["spec"]),
        (&json!("example.com/v2"), &json!({"feet": 1}))
    );
    assert_eq!(first["metadata"]["generation"], 1);
    assert_eq!(
        accepting(client, V2, "Table").await.ok()["rows"][2]["cells"],
        json!(["c", 3])
    );
    assert_eq!(
        client.get(&format!("{V2}/c/scale")).await.ok()["spec"]["replicas"],
        3
    );

    let selected = format!("{V2}?fieldSelector=spec.feet=2");
    for (query, pages) in [
        (format!("{selected}&limit=2"), [vec!["b", "d"], vec!["e"]]),
        (
            format!("{V2}?limit=3"),
            [vec!["a", "b", "c"], vec!["d", "e"]],
        ),
    ] {
        let page = client.get(&query).await.ok();
        let token = page["metadata"]["continue"].as_str().unwrap();
        let next = client.get(&format!("{query}&continue={token}")).await.ok();
        assert_eq!([names(&page), names(&next)], pages);
    }

    let mut watch = client
        .request(Method::GET, &format!("{selected}&watch=1"))
        .send()
        .await
        .unwrap();
    for (name, inches) in [("a", 24), ("b", 48), ("c", 48), ("d", 25)] {
        client
            .patch(
                &format!("{V1}/{name}"),
                "merge",
                &json!({"spec": {"inches": inches}}),
            )
            .await
            .ok();
    }
    client.delete(&format!("{V1}/e")).await.ok();
    let mut text = Vec::new();
    while text.split(|byte| *byte == b'\n').count() <= 7 {
        text.extend(watch.chunk().await.unwrap().unwrap());
    }
    let events = serde_json::Deserializer::from_slice(&text).into_iter::<Value>();
    let mut events: Vec<String> = events
        .map(Result::unwrap)
        .inspect(|event| assert_eq!(event["object"]["spec"], json!({"feet": 2})))
        .map(|event| {
            format!("{} {}", event["type"], event["object"]["metadata"]["name"]).replace('"', "")
        })
        .collect();
    events[..3].sort();
    assert_eq!(
        events,
        [
            "ADDED b",
            "ADDED d",
            "ADDED e",
            "ADDED a",
            "DELETED b",
            "MODIFIED d",
            "DELETED e"
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_convert_to_the_storage_version() {
    let fixture = Fixture::start().await;
    let client = &fixture.server.client;
    let (v1, v2) = (format!("{V1}/a"), format!("{V2}/a"));
    let created = client
        .post(V2, &pin("v2", "a", json!({"feet": 2})))
        .await
        .ok();
    assert_eq!(created["spec"], json!({"feet": 2}));
    assert_eq!(fixture.stored("a").await["spec"], json!({"inches": 24}));
    client
        .patch(&v2, "merge", &json!({"spec": {"feet": 3}}))
        .await
        .ok();
    assert_eq!(client.get(&v1).await.ok()["spec"], json!({"inches": 36}));
    client
        .patch(
            &format!("{v2}/scale"),
            "merge",
            &json!({"spec": {"replicas": 4}}),
        )
        .await
        .ok();
    assert_eq!(fixture.stored("a").await["spec"], json!({"inches": 48}));

    // Ownership is compared, and fields are pruned, in each manager's own version.
    let apply = async |version: &str, manager: &str, spec: Value| {
        let path = format!("/apis/example.com/{version}/pins/b?fieldManager={manager}");
        client.patch(&path, "apply", &pin(version, "b", spec)).await
    };
    apply("v1", "old", json!({"inches": 12, "color": "red"}))
        .await
        .ok();
    let conflict = apply("v2", "new", json!({"feet": 2})).await;
    assert_eq!(
        conflict.message(),
        "Apply failed with 1 conflict: conflict with \"old\": .spec.inches"
    );
    assert_eq!(
        apply("v2", "old", json!({"color": "blue"})).await.ok()["spec"],
        json!({"color": "blue"})
    );
    apply("v2", "new", json!({"feet": 2})).await.ok();
    let patched = client
        .patch(
            &format!("{V1}/b"),
            "merge",
            &json!({"spec": {"inches": 60}}),
        )
        .await
        .ok();
    assert!(
        patched["metadata"]["managedFields"]
            .as_array()
            .unwrap()
            .iter()
            .all(|it| it["manager"] != "new")
    );

    // An admission webhook for v1 sees and patches requests for v2.
    let rule = json!({"operations": ["CREATE"], "apiGroups": ["example.com"], "apiVersions": ["v1"], "resources": ["pins"]});
    let hook = json!({"name": "admit.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"], "rules": [rule],
        "clientConfig": {"url": fixture.mock.url("/admit"), "caBundle": fixture.mock.ca_bundle()}});
    let hooks = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations";
    client
        .post(
            hooks,
            &json!({"metadata": {"name": "a"}, "webhooks": [hook]}),
        )
        .await
        .ok();
    until("the patch is converted back", async || {
        let created = client
            .post(
                &format!("{V2}?dryRun=All"),
                &pin("v2", "c", json!({"feet": 1})),
            )
            .await;
        created.ok()["spec"] == json!({"feet": 10})
    })
    .await;
    let request = fixture
        .calls
        .lock()
        .iter()
        .rfind(|call| call.is_object())
        .cloned()
        .unwrap();
    assert_eq!(request["object"]["spec"], json!({"inches": 12}));

    // An update that changes nothing migrates an object.
    let storage = |at: usize| json!({"op": "replace", "path": format!("/spec/versions/{at}/storage"), "value": at == 1});
    client
        .patch(CRD, "json", &json!([storage(0), storage(1)]))
        .await
        .ok();
    until("the object is migrated", async || {
        client.patch(&v1, "merge", &json!({})).await;
        fixture.stored("a").await["spec"] == json!({"feet": 4})
    })
    .await;
    assert_eq!(
        client.get(&format!("{V1}/b")).await.ok()["spec"]["inches"],
        60
    );
    assert_eq!(client.get(&v1).await.ok()["spec"]["inches"], 48);
}

#[rustfmt::skip]
const FAULTS: &[(Fault, &str)] = &[
    (|it| it["result"] = json!({"status": "Failure", "message": "no"}), "failed: no"),
    (|it| it["result"] = json!({}), "failed: response.result.status was '', not 'Success'"),
    (|it| *it = Value::Null, "failed: no response provided"),
    (|it| it["convertedObjects"] = json!([]), "returned 0 objects, expected 1"),
    (|it| it["convertedObjects"][0]["apiVersion"] = "example.com/v1".into(),
        "returned invalid object at index 0: invalid groupVersion (expected example.com/v2, received example.com/v1)"),
    (|it| it["convertedObjects"][0]["kind"] = "Nail".into(), "returned invalid object at index 0: invalid kind (expected Pin, received Nail)"),
    (|it| it["convertedObjects"][0]["metadata"]["name"] = "b".into(), "returned invalid object: must have the same name: a != b"),
    (|it| it["convertedObjects"][0]["metadata"]["labels"] = json!({"a": 1}),
        "returned invalid metadata: metadata.labels[a] must be a string, but is int64 in converted object"),
];

#[tokio::test(flavor = "multi_thread")]
async fn invalid_conversions_fail_the_request() {
    let fixture = Fixture::start().await;
    let client = &fixture.server.client;
    let mut held = pin("v1", "a", json!({"inches": 12}));
    held["metadata"]["finalizers"] = json!(["example.com/hold"]);
    let revision = client.post(V1, &held).await.ok()["metadata"]["resourceVersion"].take();
    let corrupt = format!(
        "Internal error occurred: StorageError: corrupt object, Code: 7, Key: /example.com/pins/a, ResourceVersion: 0, \
         AdditionalErrorMsg: object not decodable revision={}",
        revision.as_str().unwrap()
    );
    client
        .post(V1, &pin("v1", "b", json!({"inches": 12})))
        .await
        .ok();
    let path = format!("{V2}/a");
    *fixture.fault.lock() =
        |it| it["convertedObjects"][0]["metadata"]["labels"] = json!({"a": "b"});
    assert_eq!(
        client.get(&path).await.ok()["metadata"]["labels"],
        json!({"a": "b"})
    );
    for (fault, end) in FAULTS {
        *fixture.fault.lock() = *fault;
        let response = client.get(&path).await;
        let message = format!("conversion webhook for example.com/v1, Kind=Pin {end}");
        assert_eq!(
            (response.code, response.message()),
            (500, &*format!("{corrupt}: {message}"))
        );
    }
    *fixture.fault.lock() = FAULTS[0].0;
    let refused = client.post(V2, &pin("v2", "c", json!({"feet": 1}))).await;
    assert_eq!(
        refused.message(),
        "conversion webhook for example.com/v2, Kind=Pin failed: no"
    );
    assert_eq!(
        client.get(&format!("{V1}/a")).await.ok()["spec"]["inches"],
        12
    );
    if is_real() {
        return;
    }

    // Unlike in Kubernetes, everything can still be deleted.
    assert_eq!(client.get(V2).await.code, 500);
    assert_eq!(
        names(
            &accepting(client, V2, "PartialObjectMetadataList")
                .await
                .ok()
        ),
        ["a", "b"]
    );
    client.delete(&path).await.ok();
    assert_eq!(fixture.stored("a").await["spec"], json!({"inches": 12}));
    client
        .patch(
            &format!("{V1}/a"),
            "merge",
            &json!({"metadata": {"finalizers": null}}),
        )
        .await
        .ok();
    client.delete(CRD).await.ok();
    until("the CRD is gone", async || {
        client.get(CRD).await.code == 404
    })
    .await;
}
