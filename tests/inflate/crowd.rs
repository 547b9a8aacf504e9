//! The worst known input of each way into the API server and the store, from 20 clients at once.

use std::collections::BTreeSet;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use harness::machines::Network;
use harness::{DEADLINE, Process, wait_until};
use http::Method;
use serde_json::json;

use crate::api::{Api, GRPC};
use crate::cgroup::Cgroup;
use crate::node::{NAMESPACE, Node};

const CLIENTS: usize = 20;
const JSON: &str = "application/json";
const YAML: &str = "application/yaml";
const FORM: &str = "application/x-www-form-urlencoded";
/// The renew deadline of Kubernetes' leader election.
const RENEWAL_LIMIT: Duration = Duration::from_secs(10);

/// Its name, method and path, media type, body, and the status codes that it may get.
type Input = (&'static str, String, &'static str, Vec<u8>, &'static [u16]);

pub(crate) fn run() {
    let network = Network::new();
    let faults = [api_server(&network), store(&network)];
    assert!(faults.iter().all(BTreeSet::is_empty), "{faults:#?}");
}

/// Sends each input from all clients, renews a lease meanwhile, and returns the faults. `peak` is `None` if the server has died.
fn crowd(
    api: &Api,
    inputs: Vec<Input>,
    renew: impl Fn() -> bool,
    peak: impl Fn() -> Option<u64>,
) -> BTreeSet<String> {
    let mut faults = BTreeSet::new();
    for (name, request, media, body, codes) in inputs {
        let (method, path) = request.split_once(' ').unwrap();
        let method: Method = method.parse().unwrap();
        let mut slowest = Duration::ZERO;
        thread::scope(|scope| {
            let send = || api.send(method.clone(), path, media, body.clone());
            let clients = Vec::from_iter((0..CLIENTS).map(|_| scope.spawn(send)));
            while !clients.iter().all(|it| it.is_finished()) {
                let start = Instant::now();
                faults.extend((!renew()).then(|| format!("{name}: a renewal has failed")));
                slowest = slowest.max(start.elapsed());
                thread::sleep(Duration::from_millis(100));
            }
            for client in clients {
                faults.extend(match client.join().unwrap() {
                    Ok(it) if codes.contains(&it.code) => None,
                    Ok(it) => Some(format!("{name}: {} {}", it.code, it.excerpt())),
                    Err(fault) => Some(format!("{name}: {fault}")),
                });
            }
        });
        let peak = peak().unwrap_or_else(|| panic!("{name}: the server has died"));
        println!("{name:36} {peak:4} MiB, slowest renewal {slowest:.2?}");
    }
    faults
}

fn repeated(item: &str, count: usize) -> String {
    vec![item; count].join(",")
}

fn api_server(network: &Network) -> BTreeSet<String> {
    let node = Node::start(network);
    let (admin, editor) = (&node.admin, &node.editor);
    let create = |path: &str, body: String| {
        let response = admin.post(path, body.as_bytes()).unwrap();
        assert_eq!(response.code, 201, "{}", response.excerpt());
    };
    let list = |items| json!({"type": "array", "items": items});
    let spec = json!({"type": "object", "properties": {
        "any": {"x-kubernetes-preserve-unknown-fields": true},
        "choices": list(json!({"type": "string", "enum": Vec::from_iter((0..100).map(|it| format!("choice-{it}")))})),
        "filled": list(json!({"type": "object", "properties": {"a": {"type": "string", "default": "d".repeat(50_000)}}})),
        "words": list(json!({"type": "string", "pattern": r"^\pL{1,600}$"})),
    }});
    let column = json!({"name": "A", "type": "string", "jsonPath": format!(".any{}", "[0,0,0,0,0,0,0,0,0]".repeat(10))});
    let version = json!({"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": spec}, "additionalPrinterColumns": [column]});
    let definition = json!({"metadata": {"name": "things.a.test"}, "spec": {
        "group": "a.test", "scope": "Cluster", "names": {"plural": "things", "kind": "Thing"}, "versions": [version],
    }});
    create(
        "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
        definition.to_string(),
    );
    let things = "/apis/a.test/v1/things";
    wait_until(|| admin.get(things).unwrap().code == 200);
    let thing = |name: &str, rest: &str| {
        format!(
            r#"{{"apiVersion":"a.test/v1","kind":"Thing","metadata":{{"name":"{name}"}},{rest}}}"#
        )
    };
    create(
        things,
        thing(
            "stored",
            &format!(r#""any":{}1{}"#, "[".repeat(10), "]".repeat(10)),
        ),
    );
    let pods = format!("/api/v1/namespaces/{NAMESPACE}/pods");
    let pod = |containers: &str| {
        format!(
            r#"{{"apiVersion":"v1","kind":"Pod","metadata":{{"name":"a"}},"spec":{{"schedulerName":"none","containers":[{containers}]}}}}"#
        )
    };
    create(&pods, pod(r#"{"name":"a","image":"a"}"#));
    let leases = format!("/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases");
    create(&leases, r#"{"metadata":{"name":"a"}}"#.to_owned());

    let chain = format!("{}1{}", r#"{"a":"#.repeat(200), "}".repeat(200));
    let maps = |count| thing("a", &format!(r#""any":[{}]"#, repeated(&chain, count)));
    let post = |name, media, body: String, codes| -> Input {
        (
            name,
            format!("POST {things}?dryRun=All"),
            media,
            body.into(),
            codes,
        )
    };
    let patch = |name, media, body: String, codes| -> Input {
        (
            name,
            format!("PATCH {pods}/a?dryRun=All&fieldManager=a"),
            media,
            body.into(),
            codes,
        )
    };
    let aliases = format!("a: &a {}\nb: [{}]", "x".repeat(50_000), repeated("*a", 300));
    let tags = format!(
        "%TAG !e! tag:{}\n---\n[{}]",
        "t".repeat(500_000),
        repeated("!e!x 1", 70_000)
    );
    let copy = r#"{"op":"copy","from":"/spec/containers","path":"/spec/containers/-"}"#;
    let with_variable = |it| format!(r#"{{"name":"a","env":[{{"name":"v{it}"}}]}}"#);
    let requirements = format!(
        r#"{{"spec":{{"resourceAttributes":{{"labelSelector":{{"requirements":[{}]}}}}}}}}"#,
        repeated("{}", 99_000)
    );
    #[rustfmt::skip]
    let inputs = vec![
        post("nested maps, above the limit", JSON, maps(2500), &[413, 429]),
        post("nested maps, below the limit", JSON, maps(990), &[201, 413, 429]),
        post("YAML's values", YAML, format!("[{}]", repeated("a", 1_500_000)), &[400, 429]),
        post("YAML's aliases", YAML, aliases, &[400]),
        post("YAML's tags", YAML, tags, &[400]),
        post("a schema's errors", JSON, thing("a", &format!(r#""choices":[{}]"#, repeated(r#""x""#, 99_000))), &[422]),
        post("a schema's defaults", JSON, thing("a", &format!(r#""filled":[{}]"#, repeated("{}", 20_000))), &[413]),
        post("a schema's patterns", JSON, thing("a", &format!(r#""words":[{}]"#, repeated(r#""é""#, 20_000))), &[201]),
        ("a printer column", format!("GET {things}"), "application/json;as=Table;v=v1;g=meta.k8s.io", Vec::new(), &[200]),
        ("empty containers", format!("POST {pods}"), JSON, pod(&repeated("{}", 99_000)).into(), &[403, 422, 504]),
        patch("a JSON patch's copies", "application/json-patch+json", format!("[{}]", repeated(copy, 40)), &[422]),
        patch("a strategic patch's repetitions", "application/strategic-merge-patch+json", pod(&Vec::from_iter((0..40_000).map(with_variable)).join(",")), &[413]),
        patch("apply's errors", "application/apply-patch+yaml", pod(&format!(r#"{{"name":"{}","args":[{}]}}"#, "n".repeat(1 << 20), repeated("1", 90_000))), &[500]),
        patch("duplicate keys", "application/merge-patch+json", format!(r#"{{"{}":{{{}}}}}"#, "k".repeat(1 << 20), repeated(r#""a":1"#, 150_000)), &[200]),
        ("an access review's errors", "POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews".to_owned(), JSON, requirements.into(), &[422]),
    ];
    let renew = || {
        let renewal = json!({"spec": {"renewTime": format!("{:.6}", jiff::Timestamp::now())}});
        let start = Instant::now();
        let renewed = editor.merge(&format!("{leases}/a"), &renewal);
        renewed.is_ok_and(|it| it.code == 200) && start.elapsed() < RENEWAL_LIMIT
    };
    let faults = crowd(admin, inputs, renew, || node.take_peak());
    node.check_panics().unwrap();
    faults
}

fn store(network: &Network) -> BTreeSet<String> {
    let (cgroup, directory) = (Cgroup::new(), network.directory());
    let mut command = Command::new("sh");
    let script = format!("{} && exec \"$0\" etcd --enable-v2", cgroup.enter());
    command
        .args(["-c", &script])
        .arg(harness::binary("pintle").unwrap());
    let server = Process::start(command.current_dir(directory), directory.join("store.log"));
    let ca = rcgen::generate_simple_self_signed([]).unwrap().cert.pem();
    let [api, renewer] = [DEADLINE, RENEWAL_LIMIT]
        .map(|it| Api::new("http://127.0.0.1:2379", ca.as_bytes(), "", it));
    let call = |api: &Api, path: &str, body: String| {
        api.post(path, body.as_bytes())
            .ok()
            .filter(|it| it.code == 200)
    };
    wait_until(|| call(&api, "/v3/lease/grant", r#"{"ID":1,"TTL":10}"#.to_owned()).is_some());
    let renew = || {
        let renewed = call(&renewer, "/v3/lease/keepalive", r#"{"ID":1}"#.to_owned());
        renewed.is_some_and(|it| it.json()["result"]["TTL"] == "10")
    };
    let put = |key: &str, bytes| {
        let [key, value] = [key.as_bytes(), &vec![7; bytes]].map(|it| BASE64_STANDARD.encode(it));
        json!({"request_put": {"key": key, "value": value}}).to_string()
    };
    let txn = |ops: &str| format!(r#"{{"success":[{ops}]}}"#);
    for batch in 0..2000 {
        let puts = Vec::from_iter((0..100).map(|it| put(&format!("k{batch}/{it}"), 1)));
        assert!(call(&api, "/v3/kv/txn", txn(&puts.join(","))).is_some() && renew());
    }
    let reads = txn(&repeated(r#"{"request_range":{"key":"YQ=="}}"#, 60));
    let own_reads = txn(&format!(
        "{},{}",
        put("a", 1 << 20),
        repeated(&format!(r#"{{"request_txn":{reads}}}"#), 60)
    ));
    let empty_ops = [
        &[0][..],
        &2_000_000_u32.to_be_bytes(),
        &[0x12, 0].repeat(1_000_000),
    ]
    .concat();
    let deep = format!("/{}", "d".repeat(30)).repeat(500);
    let post = |path: &str| format!("POST {path}");
    #[rustfmt::skip]
    let inputs: Vec<Input> = vec![
        ("empty operations in gRPC", post("/etcdserverpb.KV/Txn"), GRPC, empty_ops, &[200]),
        ("empty operations in JSON", post("/v3/kv/txn"), JSON, txn(&repeated("{}", 1_300_000)).into(), &[400]),
        ("reads of a transaction's own put", post("/v3/kv/txn"), JSON, own_reads.into(), &[429]),
        ("all keys in JSON", post("/v3/kv/range"), JSON, r#"{"key":"aw==","range_end":"bA=="}"#.into(), &[200, 500]),
        ("a v2 form's fields", "PUT /v2/keys/a".to_owned(), FORM, "a&".repeat(5_000_000).into(), &[400]),
        ("deep v2 keys", post(&format!("/v2/keys{deep}")), FORM, "value=a".into(), &[201]),
        ("large v2 values", post("/v2/keys/large"), FORM, format!("value={}", "v".repeat(1_400_000)).into(), &[201]),
        ("a v2 listing", "GET /v2/keys/?recursive=true".to_owned(), JSON, Vec::new(), &[200, 500]),
    ];
    crowd(&api, inputs, renew, || {
        crate::node::take_peak(&server.pid()?.to_string())
    })
}
