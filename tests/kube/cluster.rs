//! A store and an API server on ephemeral ports, which are stopped on drop.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, SystemTime};

use harness::eventually;

use crate::wire::{Client, Identity};

/// How long a server may take to be ready on a busy machine.
const LIMIT: Duration = Duration::from_secs(90);

/// The line that an API server logs once it listens.
const SERVING: &str = "Serving securely on ";

/// A running store and API server.
pub(crate) struct Cluster {
    /// The API server.
    pub(crate) api: Api,
    /// Its store.
    pub(crate) store: harness::Server,
}

/// Extra settings of an API server.
#[derive(Default)]
pub(crate) struct Options {
    /// Additional client CAs, as PEM.
    pub(crate) authorities: String,
    /// Additional flags.
    pub(crate) flags: Vec<String>,
    /// Where its certificates and keys are, if it shares them with another server.
    pub(crate) certificates: Option<PathBuf>,
}

/// An API server process. It does not own its store.
pub(crate) struct Api {
    child: Child,
    dir: tempfile::TempDir,
    certificates: pki::Pki,
    /// Where it listens: `127.0.0.1:port`.
    pub(crate) address: String,
}

impl Drop for Api {
    fn drop(&mut self) {
        // It may have exited already, which its log shows.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl std::ops::Deref for Cluster {
    type Target = Api;

    fn deref(&self) -> &Api {
        &self.api
    }
}

impl Cluster {
    /// Starts both, and waits until they are ready.
    pub(crate) fn start() -> Self {
        Self::start_with(&Options::default())
    }

    /// The same, with a server that makes no periodic writes and leaves the status of FlowSchemas alone.
    pub(crate) fn start_quiet() -> Self {
        let flags = [
            "--enable-priority-and-fairness=false",
            "--feature-gates=APIServerIdentity=false",
        ];
        Self::start_with(&Options {
            flags: flags.map(str::to_owned).into(),
            ..Options::default()
        })
    }

    /// Starts both with extra options.
    pub(crate) fn start_with(options: &Options) -> Self {
        Self::start_on(harness::binary("etcd").unwrap(), options)
    }

    /// Starts both with another store binary, which must accept etcd's flags.
    pub(crate) fn start_on(store: PathBuf, options: &Options) -> Self {
        let store = harness::Server::start(store, &[]).unwrap();
        let api = Api::start(&store.client_url(), options);
        api.await_ready();
        Self { api, store }
    }
}

impl Api {
    /// Starts an API server on `store` and waits until it listens.
    pub(crate) fn start(store: &str, options: &Options) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("log");
        let names = pki::Names {
            node: "test".to_owned(),
            host: "test".to_owned(),
            ..pki::Names::default()
        };
        let own = dir.path().join("pki");
        let pki_dir = options.certificates.as_ref().unwrap_or(&own);
        let certificates = pki::ensure(pki_dir, &names, SystemTime::now()).unwrap();
        let clients = dir.path().join("clients.pem");
        fs::write(
            &clients,
            certificates.ca.cert_pem.clone() + &options.authorities,
        )
        .unwrap();
        let file = |name: &str, path: &Path| format!("--{name}={}", path.display());
        let key = &certificates.service_account;
        let child = Command::new(env!("CARGO_BIN_EXE_pintle"))
            .arg("kube-apiserver")
            .arg(format!("--etcd-servers={store}"))
            .args(["--bind-address=127.0.0.1", "--secure-port=0"])
            .arg("--authorization-mode=Node,RBAC")
            .arg(file("client-ca-file", &clients))
            .arg(file("tls-cert-file", &certificates.api_server.cert))
            .arg(file("tls-private-key-file", &certificates.api_server.key))
            .arg("--service-account-issuer=https://kubernetes.default.svc")
            .arg(file("service-account-key-file", &key.public))
            .arg(file("service-account-signing-key-file", &key.private))
            .args(&options.flags)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(File::create(&log).unwrap())
            .spawn()
            .unwrap();
        let mut api = Self {
            child,
            dir,
            certificates,
            address: String::new(),
        };
        let mut address = None;
        let is_up = eventually(LIMIT, || {
            let logged = api.log();
            let line = logged.lines().find_map(|line| line.split_once(SERVING));
            address = line.map(|(_, rest)| rest.trim().to_owned());
            address.is_some()
        });
        assert!(is_up, "{}", api.log());
        api.address = address.unwrap();
        let admin = &api.certificates.admin;
        let text = pki::kubeconfig(
            &format!("https://{}", api.address),
            &api.certificates.ca.cert_pem,
            &admin.cert_pem,
            &admin.key_pem,
            "kubernetes-admin",
        );
        fs::write(api.kubeconfig(), text).unwrap();
        api
    }

    /// Waits until the bootstrap RBAC roles exist and are in effect.
    pub(crate) fn await_ready(&self) {
        let last = || {
            self.kubectl(&[
                "auth",
                "can-i",
                "list",
                "nodes",
                "--as=system:kube-scheduler",
            ])
        };
        assert!(
            eventually(LIMIT, || last().starts_with("yes")),
            "{}",
            last()
        );
        let admin = self.admin();
        let ready = || admin.get("/readyz").code == 200;
        assert!(eventually(LIMIT, ready), "{}", self.log());
    }

    /// Runs kubectl and returns its trimmed stdout and stderr.
    pub(crate) fn kubectl(&self, arguments: &[&str]) -> String {
        let mut command = Command::new(crate::kubectl::own());
        command
            .args(arguments)
            .env("KUBECONFIG", self.kubeconfig())
            .env("HOME", self.dir());
        let output = harness::output(&mut command, LIMIT).unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        text.trim().to_owned() + String::from_utf8_lossy(&output.stderr).trim()
    }

    /// A temporary directory that is removed with the server.
    pub(crate) fn dir(&self) -> PathBuf {
        self.dir.path().to_owned()
    }

    /// The path of the admin kubeconfig.
    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.dir.path().join("kubeconfig")
    }

    /// Its log so far.
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.dir.path().join("log")).unwrap_or_default()
    }

    /// Its certificates and keys.
    pub(crate) fn certificates(&self) -> &pki::Pki {
        &self.certificates
    }

    /// A client with this certificate, or an anonymous one.
    pub(crate) fn client(&self, identity: Option<&Identity>) -> Client {
        Client::new(&self.address, &self.certificates.ca.cert_pem, identity)
    }

    /// A cluster-admin client.
    pub(crate) fn admin(&self) -> Client {
        self.client(Some(&self.admin_identity()))
    }

    /// The cluster admin's certificate.
    pub(crate) fn admin_identity(&self) -> Identity {
        let admin = &self.certificates.admin;
        Identity {
            cert: admin.cert_pem.clone(),
            key: admin.key_pem.clone(),
        }
    }

    /// Sends a signal to the process.
    pub(crate) fn signal(&mut self, signal: harness::Signal) {
        harness::signal(&mut self.child, signal).unwrap();
    }

    /// Whether the process is running.
    pub(crate) fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// The user and system CPU time that the process has used.
    pub(crate) fn cpu_time(&self) -> Duration {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.child.id())).unwrap();
        let fields = stat.rsplit_once(')').unwrap().1.split_whitespace();
        // `utime` and `stime`, in ticks of 10 ms.
        let ticks = fields.skip(11).take(2).map(|it| it.parse::<u64>().unwrap());
        Duration::from_millis(10 * ticks.sum::<u64>())
    }

    /// The bytes of memory that the process holds (`VmRSS`).
    pub(crate) fn memory(&self) -> u64 {
        crate::memory::resident(self.child.id())
    }
}
