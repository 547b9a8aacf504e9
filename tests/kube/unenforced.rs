//! Every flag and config field of every role is enforced, or named in a warning at start.

use std::fs;
use std::path::Path;
use std::process::Command;

use harness::{ControlPlane, DEADLINE, Process};
use serde_json::{Value, json};

use crate::cluster::{Cluster, Options};

const NO_EFFECT: &str = " has no effect: ";

/// The subjects of the warnings in a log, which is text or JSON.
fn warned(log: &str) -> Vec<String> {
    let subject = |line: &str| {
        let message = match serde_json::from_str::<Value>(line) {
            Ok(entry) if entry["level"] == "warn" => entry["msg"].as_str()?.to_owned(),
            _ => line.split_once(" WARN unenforced: ")?.1.to_owned(),
        };
        Some(
            message
                .split_once(NO_EFFECT)?
                .0
                .replace("config field ", ""),
        )
    };
    let mut subjects: Vec<String> = log.lines().filter_map(subject).collect();
    subjects.sort();
    subjects
}

/// Runs a role in a directory that holds `config` at `path`, until it ends or logs `started`, and checks the
/// subjects of its warnings. The Kubernetes roles end at once, for want of their kubeconfig.
#[track_caller]
fn expect(line: &str, (path, config): (&str, &str), started: &str, subjects: &[&str]) {
    let directory = tempfile::tempdir().unwrap();
    let (path, log) = (directory.path().join(path), directory.path().join("log"));
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, config).unwrap();
    let mut command = Command::new(harness::binary("pintle").unwrap());
    command
        .args(line.split_whitespace())
        .current_dir(&directory);
    let mut role = Process::start(&mut command, log);
    role.wait_for_line(&[started]);
    role.kill();
    let mut subjects = subjects.to_vec();
    subjects.sort_unstable();
    assert_eq!(warned(&role.log()), subjects);
}

const NO_CONFIG: (&str, &str) = ("config", "");

#[test]
fn the_api_server_warns() {
    expect(
        "kube-apiserver --feature-gates=A=true,WatchList=false --runtime-config=batch/v1=false,api/beta=true --audit-log-path=- \
         --enable-bootstrap-token-auth --profiling=false --watch-cache=false --allow-privileged \
         --enable-admission-plugins=NodeRestriction,PodGroupProtection --tls-cert-file=none --etcd-cafile=none \
         --tls-cipher-suites=TLS_AES_128_GCM_SHA256,TLS_RSA_WITH_AES_128_CBC_SHA --apiserver-count=3",
        NO_CONFIG,
        "--etcd-servers must be specified",
        &[
            "--feature-gates=A=true",
            "--runtime-config=api/beta=true",
            "--audit-log-path",
            "--watch-cache=false",
            "--enable-admission-plugins=PodGroupProtection",
            "--tls-cert-file",
            "--etcd-cafile",
            "--tls-cipher-suites=TLS_RSA_WITH_AES_128_CBC_SHA",
            "--apiserver-count",
        ],
    );
}

#[test]
fn the_controller_manager_warns() {
    expect(
        "kube-controller-manager --kubeconfig=none --controllers=*,bootstrapsigner,route,-cronjob,-csrapproving,-jobs \
         --service-account-private-key-file=key --cluster-cidr=10.244.0.0/16 --cluster-signing-key-file=key",
        NO_CONFIG,
        "Error: ",
        &[
            "--controllers=route",
            "--controllers=-jobs",
            "--cluster-cidr",
            "--cluster-signing-key-file",
        ],
    );
}

#[test]
fn the_scheduler_warns() {
    let config = "apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
enableProfiling: true
clientConnection: {kubeconfig: none, qps: 5}
leaderElection: {resourceName: second, resourceLock: leases, typo: 1}
profiles:
- plugins:
    multiPoint:
      enabled: [{name: NodeDeclaredFeatures}]
      disabled: [{name: SchedulingGates}, {name: Typo}, {name: ImageLocality}]
  pluginConfig:
  - name: NodeResourcesFit
    args: {kind: NodeResourcesFitArgs, scoringStrategy: {typo: MostAllocated}}
";
    expect(
        "kube-scheduler --config=config --kubeconfig=other --secure-port=0 --bind-address=127.0.0.1",
        ("config", config),
        "Error: ",
        &[
            "--bind-address",
            "--kubeconfig",
            "enableProfiling",
            "clientConnection.qps",
            "leaderElection.typo",
            "profiles[0].plugins.multiPoint.enabled[NodeDeclaredFeatures]",
            "profiles[0].plugins.multiPoint.disabled[SchedulingGates]",
            "profiles[0].plugins.multiPoint.disabled[Typo]",
            "profiles[0].pluginConfig[0].args.scoringStrategy.typo",
        ],
    );
}

#[test]
fn the_kubelet_warns() {
    let config = "apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: false}, webhook: {enabled: false, cacheTTL: 0s}}
authorization: {mode: Webhook}
cgroupDriver: systemd
memorySwap: {}
logging: {flushFrequency: 0, options: {json: {infoBufferSize: '0'}}}
readOnlyPort: 0
podPidsLimit: 100
podsPerCore: 10
maxPod: 3
nodeStatusUpdateFrequency: often
nodeStatusReportFrequency: 0s
evictionHard: {imagefs.available: 15%, memory.available: 1Gi}
systemReserved: {cpu: much, memory: 1Gi}
";
    expect(
        "kubelet --config=config --kube-reserved=pid=100,gpu=1 --eviction-hard=containerfs.inodesFree<5%",
        ("config", config),
        "kubelet: ",
        &[
            "authentication.webhook.enabled",
            "cgroupDriver",
            "podsPerCore",
            "maxPod",
            "nodeStatusUpdateFrequency",
            "systemReserved.cpu",
            "--kube-reserved=gpu",
            "containerfs.inodesFree in --eviction-hard (evictionHard)",
        ],
    );
}

#[test]
fn the_runtime_warns() {
    // Its root is a file, so it ends before it touches the machine.
    expect(
        "runtime --registry-config-dir=certs --root=certs/a/hosts.toml --state=state --listen=socket",
        ("certs/a/hosts.toml", "client = 7"),
        "runtime: ",
        &["certs/a/hosts.toml: client"],
    );
}

#[test]
fn the_store_and_its_proxies_warn() {
    let flags = [
        "--max-wals=9",
        "--enable-pprof=false",
        "--feature-gates=InitialCorruptCheck=true,StopGRPCServiceOnDefrag=true",
    ];
    let store = harness::Server::start(harness::binary("etcd").unwrap(), &flags).unwrap();
    let subjects = ["--feature-gates=StopGRPCServiceOnDefrag=true", "--max-wals"];
    assert_eq!(warned(&store.log()), subjects);
    // The data directory is a file, so this one ends at once.
    expect(
        "etcd --config-file=config",
        (
            "config",
            "data-dir: config/data\nlisten-client-urls: http://127.0.0.1:0\nlisten-peer-urls: http://127.0.0.1:0\n\
            advertise-client-urls: http://127.0.0.1:0\nauto-tls: true\nproxy:\n\
            client-transport-security: {auto-tls: false, trusted-ca: ca}",
        ),
        "client-transport-security.trusted-ca",
        &["auto-tls", "client-transport-security.trusted-ca"],
    );
    let common = format!("--listen-addr=127.0.0.1:0 --endpoints={}", store.endpoint());
    expect(
        &format!("etcd gateway start {common} --trusted-ca-file=ca"),
        NO_CONFIG,
        "ready to proxy",
        &["--trusted-ca-file"],
    );
    expect(
        &format!(
            "etcd grpc-proxy --enable-pprof start {common} --advertise-client-url= --client-crl-file=crl"
        ),
        NO_CONFIG,
        "started gRPC proxy",
        &["--enable-pprof=true", "--client-crl-file"],
    );
}

#[test]
fn up_starts_without_such_warnings() {
    let log = ControlPlane::start(&[]).log();
    assert!(!log.contains(NO_EFFECT), "{log}");
}

/// The code below a directory, without tests, comments or white space.
fn code(directory: &Path) -> String {
    let mut all = String::new();
    for path in fs::read_dir(directory)
        .unwrap()
        .map(|it| it.unwrap().path())
    {
        if path.is_dir() {
            all += &code(&path);
        } else if path.extension().is_some_and(|it| it == "rs") && !path.ends_with("tests.rs") {
            let text = fs::read_to_string(path).unwrap();
            let lines = text.lines().map(str::trim);
            all.extend(lines.filter(|line| !line.starts_with("//")));
        }
    }
    all
}

/// The names of the variables and fields that hold parsed flags.
const OWNERS: &str = "flags options members self own auth oidc encryption";

/// A flag counts as read if its role's crate accesses the field on one of the [`OWNERS`].
#[test]
fn every_flag_is_read_or_declared_to_have_no_effect() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let page = fs::read_to_string(root.join("docs/reference/unenforced.md")).unwrap();
    for (role, package) in [
        ("kube-apiserver", "apiserver"),
        ("kube-controller-manager", "control-plane/controllers"),
        ("kube-scheduler", "control-plane/scheduler"),
        ("kubelet", "node/kubelet"),
        ("kube-proxy", "node/proxy"),
        ("runtime", "node/runtime"),
        ("hollow-nodes", "node/hollow"),
        ("etcd gateway", "store/etcdcmd"),
        ("etcd grpc-proxy", "store/etcdcmd"),
    ] {
        let code =
            code(&root.join(package).join("src")) + &code(&root.join("libs/kube/serving/src"));
        let mut command = Command::new(harness::binary("pintle").unwrap());
        let output =
            harness::output(command.args(role.split(' ')).arg("--help"), DEADLINE).unwrap();
        let help = String::from_utf8(output.stdout).unwrap();
        // Only flags with a short form, such as -v and -h, are indented less.
        let entries: Vec<&str> = help.split("\n      --").skip(1).collect();
        assert!(entries.len() > 3, "{role}: {help}");
        for entry in entries {
            let flag = entry.split([' ', '[', '=', '\n']).next().unwrap();
            if entry.contains("No effect: ") {
                assert!(
                    page.contains(&format!("`--{flag}`")),
                    "docs/reference/unenforced.md lacks {role} --{flag}"
                );
                continue;
            }
            // Both audit backends declare these flags with the same fields, and accept only one version.
            let shared = flag
                .trim_start_matches("audit-log-")
                .trim_start_matches("audit-webhook-");
            if shared == "version" && shared != flag {
                continue;
            }
            // The roles share this flag, and must apply it.
            if flag == "logging-format" && code.contains(".logging.apply()") {
                continue;
            }
            let accesses = OWNERS.split(' ').map(|owner| format!("{owner}.{flag}"));
            let is_read = accesses.chain([format!("self.{shared}")]).any(|access| {
                let access = access.replace('-', "_");
                let is_word = |next: char| next.is_alphanumeric() || next == '_';
                code.split(&access)
                    .skip(1)
                    .any(|rest| !rest.starts_with(is_word))
            });
            assert!(
                is_read,
                "{role} --{flag} is neither read nor declared by unenforced::no_effect"
            );
        }
    }
}

/// The messages are those of kube-apiserver 1.34.
#[test]
fn privileged_containers_are_rejected_unless_the_flag_allows_them() {
    const PODS: &str = "/api/v1/namespaces/default/pods";
    const DENIED: &str = "securityContext.privileged: Forbidden: disallowed by cluster policy";
    let container = json!({"name": "c", "image": "i", "securityContext": {"privileged": true}});
    let pod = |name: &str, spec: Value| json!({"metadata": {"name": name}, "spec": spec});
    let privileged = json!({"containers": [container]});
    let options = |flags: &[&str]| Options {
        flags: [&["--disable-admission-plugins=ServiceAccount"], flags]
            .concat()
            .into_iter()
            .map(str::to_owned)
            .collect(),
        ..Options::default()
    };
    let lenient = Cluster::start_with(&options(&["--allow-privileged"]));
    lenient.admin().make(PODS, &pod("old", privileged.clone()));
    let strict = options(&[]);
    let strict = crate::cluster::Api::start(&lenient.store.client_url(), &strict);
    strict.await_ready();
    let admin = strict.admin();
    let rejects = |method: &str, path: &str, body: Value, message: String| {
        let reply = admin.json(method, path, &body);
        assert_eq!((reply.code, reply.message()), (422, message));
    };

    let message = format!("Pod \"p\" is invalid: spec.containers[0].{DENIED}");
    rejects("POST", PODS, pod("p", privileged.clone()), message);
    let labels = json!({"a": "b"});
    let template = json!({"metadata": {"labels": labels}, "spec": privileged});
    rejects(
        "POST",
        "/apis/apps/v1/namespaces/default/deployments",
        pod(
            "p",
            json!({"selector": {"matchLabels": labels}, "template": template}),
        ),
        format!("Deployment.apps \"p\" is invalid: spec.template.spec.containers[0].{DENIED}"),
    );
    admin.make(
        PODS,
        &pod(
            "plain",
            json!({"containers": [{"name": "a", "image": "i"}]}),
        ),
    );
    rejects(
        "PATCH",
        &format!("{PODS}/plain/ephemeralcontainers"),
        json!({"spec": {"ephemeralContainers": [container]}}),
        format!("Pod \"plain\" is invalid: spec.ephemeralContainers[0].{DENIED}"),
    );
    let relabelled = admin.json(
        "PATCH",
        &format!("{PODS}/old"),
        &json!({"metadata": {"labels": labels}}),
    );
    assert_eq!(relabelled.code, 200, "{}", relabelled.text());
}
