//! The table of docs/operate/security.md: every protection holds after every event that could lose it.
//!
//! A test is a column, and [`ROWS`] are the rows. No flag is repeated after the event.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use harness::machines::{Machine, Network};
use harness::{wait_for_ok, wait_until};

use crate::join::{create, revoke};
use crate::snapshots::{etcdctl, stored};

/// Checks a protection on a server, and says what it found instead.
type Row = fn(&Protected, &Machine) -> Result<(), String>;

const ROWS: [(&str, Row); 12] = [
    ("encryption of Secrets", |_, server| {
        let _ = server.try_kubectl("delete secret word");
        server.try_kubectl("create secret generic word --from-literal=word=plaintext")?;
        has(stored(server, "/registry/secrets/default/word"), "k8s:enc:")
    }),
    ("encryption of snapshots", Protected::uploads_no_keys),
    ("encryption of pod traffic", |_, server| {
        let setting = fs::read_to_string(server.data_dir().join("pki/wireguard"));
        has(setting.map_err(|error| error.to_string())?, "enabled")
    }),
    ("a withdrawn key", |it, server| {
        it.rejects(
            server,
            &format!(
                "--kubeconfig=/dev/null --insecure-skip-tls-verify --token={}",
                it.account_token
            ),
        )
    }),
    ("a removed node", |it, server| {
        it.rejects(server, "--kubeconfig=removed")
    }),
    ("a revoked token", |it, server| {
        let listed = server.try_pintle(&["token", "list"])?;
        match listed.contains(it.join_token.split('-').nth(1).unwrap()) {
            true => Err(listed),
            false => Ok(()),
        }
    }),
    ("NetworkPolicies", |_, server| {
        server.try_kubectl("get networkpolicy closed")?;
        let switch =
            "-n kube-system get configmap pintle-addons -o jsonpath={.data.network-policy}";
        has(server.try_kubectl(switch)?, "enabled")
    }),
    ("an admission policy", |_, server| {
        denied(
            server,
            "create configmap forbidden --dry-run=server",
            "ValidatingAdmissionPolicy",
        )
    }),
    ("an admission plugin", |_, server| {
        let pod = "run pod --image=image:1 --dry-run=server -o jsonpath={.spec.containers[0].imagePullPolicy}";
        has(server.try_kubectl(pod)?, "Always")
    }),
    ("the admission configuration", |_, server| {
        denied(
            server,
            "run pod --image=image:1 --privileged --dry-run=server",
            "violates PodSecurity",
        )
    }),
    ("the audit log", |it, server| {
        let name = format!("audited-{}", jiff::Timestamp::now().as_nanosecond());
        server.try_kubectl(&format!("get configmap {name} --ignore-not-found"))?;
        has(
            fs::read_to_string(it.files.join("audit.log")).unwrap(),
            &name,
        )
    }),
    ("no anonymous access", |_, server| {
        let url = format!("{}/healthz", server.url());
        has(
            server.try_shell(&format!("curl -ks {url}"))?,
            "Unauthorized",
        )
    }),
];

const OBJECTS: &str = "---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: closed}, spec: {podSelector: {}}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: names}, spec: {
  matchConstraints: {resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]},
  validations: [{expression: \"object.metadata.name != 'forbidden'\"}]}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: names},
  spec: {policyName: names, validationActions: [Deny]}}";
const ADMISSION: &str = "---
{apiVersion: apiserver.config.k8s.io/v1, kind: AdmissionConfiguration, plugins: [{name: PodSecurity, configuration: {
  apiVersion: pod-security.admission.config.k8s.io/v1, kind: PodSecurityConfiguration, defaults: {enforce: baseline}}}]}";
const AUDIT: &str = "---
{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata, verbs: [get], resources: [{resources: [configmaps]}]}]}";

/// What is known of a cluster with all protections.
struct Protected {
    /// The directory of the files that all machines see.
    files: PathBuf,
    /// A former node, from which the withdrawn credentials are tried.
    outsider: Machine,
    account_token: String,
    join_token: String,
    /// The flags that protect the API server.
    api_flags: Vec<String>,
    /// Whether a server may know no recipient, and refuse to upload.
    may_refuse_uploads: bool,
}

#[test]
fn protections_survive_a_restart_without_their_flags() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut server, cluster) = Protected::start(&network, None);
    server.stop();
    up(&mut server, &[]);
    cluster.check(&server);

    server.stop();
    fs::rename(
        cluster.files.join("audit.yaml"),
        cluster.files.join("moved"),
    )
    .unwrap();
    let error = server.try_pintle(&["up", "--no-node"]).unwrap_err();
    assert!(error.contains("audit.yaml does not exist"), "{error}");
    up(&mut server, &["--kube-apiserver-arg=audit-policy-file="]);
    wait_until(|| !stored(&server, "/pintle/cluster/v1/record").contains("audit.yaml"));
}

#[test]
fn protections_survive_a_joining_server() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (server, cluster) = Protected::start(&network, None);
    let mut joining = network.machine("two", 0);
    joining.start(&[
        "join",
        "--no-node",
        "--token",
        &create(&server, &["--role=server"]),
    ]);
    cluster.check(&joining);

    joining.stop();
    up(&mut joining, &["--kube-apiserver-arg=anonymous-auth="]);
    wait_for_ok("the difference", || {
        let status = server.try_shell(&format!(
            "{} status 2>&1 || echo failed",
            server.program.display()
        ))?;
        has(status.clone(), "two lacks the --anonymous-auth").and(has(status, "failed"))
    });
}

#[test]
fn protections_survive_a_restore_of_an_earlier_snapshot_and_on_a_new_machine() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut server, cluster) = Protected::start(&network, None);
    server.pintle(&["snapshot", "save", &cluster.path("latest")]);
    server.stop();
    server.pintle(&["snapshot", "restore", &cluster.path("unprotected")]);
    up(&mut server, &[]);
    cluster.check(&server);

    let mut new = network.machine("new", 0);
    new.pintle(&[
        "snapshot",
        "restore",
        &cluster.path("latest"),
        "--identity",
        &cluster.path("identity"),
    ]);
    up(&mut new, &[]);
    new.pintle(&["snapshot", "take-over"]);
    cluster.check(&new);
}

#[test]
fn protections_that_came_after_a_restore_survive_its_undo() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut server = network.machine("one", 0);
    let snapshot = network.directory().join("snapshot").display().to_string();
    up(&mut server, &[]);
    server.pintle(&["snapshot", "save", &snapshot]);
    server.stop();
    server.pintle(&["snapshot", "restore", &snapshot]);
    up(
        &mut server,
        &["--wireguard", "--kube-apiserver-arg=anonymous-auth=false"],
    );
    let read = |server: &Machine, file: &str| {
        fs::read_to_string(server.data_dir().join(file)).unwrap_or_default()
    };
    wait_until(|| read(&server, "pintle.cluster").contains("anonymous-auth"));
    server.stop();
    server.pintle(&["snapshot", "restore", "--undo"]);
    up(&mut server, &[]);
    has(read(&server, "pki/wireguard"), "enabled").unwrap();
    has(
        server.shell(&format!("curl -ks {}/healthz", server.url())),
        "Unauthorized",
    )
    .unwrap();
}

#[test]
fn protections_survive_an_import() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let (mut server, mut cluster) = Protected::start(&network, None);
    let source = server.data_dir();
    let database = cluster.path("etcd.db");
    // As under kubeadm, only a manifest has the API server's flags. In safe mode the record is not written again.
    server.stop();
    server.spawn(&["up", "--no-node", "--safe-mode"]);
    wait_for_ok("safe mode", || server.try_kubectl("get --raw /readyz"));
    etcdctl(&server, &["del", "/pintle/cluster/v1/record"]);
    etcdctl(&server, &["snapshot", "save", &database]);
    server.stop();
    let mut command = Vec::from_iter(cluster.api_flags.iter().map(|it| format!("--{it}")));
    command.push(format!(
        "--encryption-provider-config={}/pki/encryption.yaml",
        source.display()
    ));
    let manifest = serde_json::json!({"spec": {"containers": [{"command": command}]}});
    fs::create_dir(source.join("manifests")).unwrap();
    fs::write(
        source.join("manifests/kube-apiserver.yaml"),
        manifest.to_string(),
    )
    .unwrap();

    let mut new = network.machine("new", 0);
    let pki = format!("--pki-dir={}/pki", source.display());
    let import = ["import", "--snapshot", &database, &pki];
    for (flag, cause) in [
        ("audit-policy-file=/none", "/none does not exist"),
        ("authentication-config=/none", "/none does not exist"),
        ("enable-admission-plugins=Nope", "is unknown"),
    ] {
        let error = new.try_pintle(&[&import[..], &["--kube-apiserver-arg", flag]].concat());
        has(error.unwrap_err(), cause).unwrap();
        assert!(!new.data_dir().exists());
    }
    new.pintle(&import);
    up(&mut new, &[]);
    cluster.may_refuse_uploads = true;
    cluster.check(&new);
}

#[test]
fn protections_survive_an_upgrade_from_a_copy_of_this_build() {
    let Some(network) = Network::isolated() else {
        return;
    };
    upgrade(&network, &harness::binary("pintle").unwrap());
}

#[test]
fn protections_survive_an_upgrade_from_the_last_release() {
    if let Some(released) = harness::released_binary()
        && let Some(network) = Network::isolated()
    {
        upgrade(&network, &released);
    }
}

/// The first start of the new binary has no flags either.
fn upgrade(network: &Network, old: &Path) {
    let program = network.directory().join("pintle");
    fs::copy(old, &program).unwrap();
    // Bytes after its end make it another binary, which still runs.
    let file = fs::File::options().append(true).open(&program);
    file.unwrap().write_all(b"old").unwrap();
    let (mut server, cluster) = Protected::start(network, Some(&program));
    server.program = harness::binary("pintle").unwrap();
    let restart = format!(
        "{0} down --now && exec {0} up --no-node --bind-address={1} >upgraded.log 2>&1",
        program.display(),
        server.address
    );
    let new = server.program.to_str().unwrap();
    wait_until(|| server.try_pintle(&["status"]).is_ok());
    server.pintle(&[
        "upgrade",
        new,
        "--accept-new-defaults",
        "--restart-command",
        &restart,
    ]);
    cluster.check(&server);
}

impl Protected {
    /// Starts a cluster, saves the snapshot `unprotected`, and then adds the protections that are not objects.
    fn start(network: &Network, program: Option<&Path>) -> (Machine, Self) {
        let (mut server, mut outsider) = (network.machine("one", 0), network.machine("removed", 0));
        if let Some(program) = program {
            (server.program, outsider.program) = (program.to_owned(), program.to_owned());
        }
        up(&mut server, &[]);
        server.apply(OBJECTS);
        let join_token = create(&server, &[]);
        outsider.start(&["join", "--token", &join_token]);
        server.await_kubectl("get nodes -o name", "node/removed");
        outsider.stop();
        outsider.shell("cp pintle-data/pki/kubelet.kubeconfig removed");
        let account_token = wait_for_ok("a token", || server.try_kubectl("create token default"));
        let mut cluster = Self {
            files: network.directory().to_owned(),
            outsider,
            account_token: account_token.trim().to_owned(),
            join_token,
            api_flags: Vec::new(),
            may_refuse_uploads: false,
        };
        server.pintle(&["snapshot", "save", &cluster.path("unprotected")]);

        revoke(&server, &cluster.join_token);
        server.kubectl("delete node removed");
        server.pintle(&["keys", "rotate", "--only=service-account", "--grace=0s"]);
        server.stop();
        for (name, text) in [
            ("admission.yaml", ADMISSION),
            ("audit.yaml", AUDIT),
            ("credentials", harness::bucket::CREDENTIALS),
        ] {
            fs::write(cluster.files.join(name), text).unwrap();
        }
        let recipient = server.shell(&format!(
            "age-keygen -o {0} && age-keygen -y {0}",
            cluster.path("identity")
        ));
        cluster.api_flags = vec![
            "anonymous-auth=false".to_owned(),
            "enable-admission-plugins=AlwaysPullImages".to_owned(),
            format!(
                "admission-control-config-file={}",
                cluster.path("admission.yaml")
            ),
            format!("audit-policy-file={}", cluster.path("audit.yaml")),
            format!("audit-log-path={}", cluster.path("audit.log")),
        ];
        let api_flags = cluster
            .api_flags
            .iter()
            .flat_map(|it| ["--kube-apiserver-arg", it]);
        let others = ["--wireguard", "--snapshot-recipient", recipient.trim()];
        up(&mut server, &Vec::from_iter(api_flags.chain(others)));
        cluster.check(&server);
        wait_until(|| {
            fs::read_to_string(server.data_dir().join("pintle.cluster"))
                .unwrap()
                .contains("audit.yaml")
        });
        (server, cluster)
    }

    fn check(&self, server: &Machine) {
        for (protection, holds) in ROWS {
            wait_for_ok(protection, || holds(self, server));
        }
    }

    fn path(&self, name: &str) -> String {
        self.files.join(name).display().to_string()
    }

    fn rejects(&self, server: &Machine, credentials: &str) -> Result<(), String> {
        let command = format!("{credentials} --server={} get --raw /api", server.url());
        denied(&self.outsider, &command, "logged in")
    }

    fn uploads_no_keys(&self, server: &Machine) -> Result<(), String> {
        let (endpoint, bucket) = harness::bucket::start_at("10.99.0.254");
        let credentials = self.path("credentials");
        let flags = [
            "--s3-bucket=backups",
            "--s3-endpoint",
            &endpoint,
            "--s3-credentials-file",
            &credentials,
        ];
        let saved = server.try_pintle(&[&["snapshot", "save"], &flags[..]].concat());
        let bucket = bucket.lock();
        let is_encrypted = |object: &[u8]| object.starts_with(b"age-encryption.org/v1\n");
        assert!(bucket.objects.values().all(|it| is_encrypted(it)));
        match saved {
            Err(refusal) if self.may_refuse_uploads => has(refusal, "--snapshot-recipient"),
            saved => saved.map(|_| assert!(!bucket.objects.is_empty())),
        }
    }
}

fn up(server: &mut Machine, flags: &[&str]) {
    let address = format!("--bind-address={}", server.address);
    server.start(&[&["up", "--no-node", &address], flags].concat());
}

fn has(text: String, part: &str) -> Result<(), String> {
    if text.contains(part) {
        Ok(())
    } else {
        Err(text)
    }
}

fn denied(machine: &Machine, command: &str, cause: &str) -> Result<(), String> {
    match machine.try_kubectl(command) {
        Ok(printed) => Err(printed),
        Err(error) => has(error, cause),
    }
}
