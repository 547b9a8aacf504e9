//! A store and an API server on ephemeral ports, which are stopped on drop.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

use harness::{DEADLINE, wait_for, wait_until};

use crate::wire::{Client, Identity};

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
    server: harness::ApiServer,
    dir: tempfile::TempDir,
    certificates: pki::Pki,
    /// Where it listens: `127.0.0.1:port`.
    pub(crate) address: String,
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
        let flags = [
            "--authorization-mode=Node,RBAC".to_owned(),
            file("client-ca-file", &clients),
            file("tls-cert-file", &certificates.api_server.cert),
            file("tls-private-key-file", &certificates.api_server.key),
            "--service-account-issuer=https://kubernetes.default.svc".to_owned(),
            file("service-account-key-file", &key.public),
            file("service-account-signing-key-file", &key.private),
        ];
        let server =
            harness::ApiServer::start(store, dir.path(), flags.iter().chain(&options.flags));
        let api = Self {
            address: server.address.clone(),
            server,
            dir,
            certificates,
        };
        let admin = &api.certificates.admin;
        let text = pki::kubeconfig(
            &api.server.url(),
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
        // A request panics if the server has exited.
        let admin = self.admin();
        wait_until(|| admin.get("/readyz").code == 200);
        let question = [
            "auth",
            "can-i",
            "list",
            "nodes",
            "--as=system:kube-scheduler",
        ];
        let ask = || self.kubectl(&question);
        wait_for("the bootstrap roles", ask, |it| it.starts_with("yes"));
    }

    /// Runs kubectl and returns its trimmed stdout and stderr.
    pub(crate) fn kubectl(&self, arguments: &[&str]) -> String {
        let mut command = Command::new(crate::kubectl::own());
        command
            .args(arguments)
            .env("KUBECONFIG", self.kubeconfig())
            .env("HOME", self.dir());
        let output = harness::output(&mut command, DEADLINE).unwrap();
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
        self.server.process.log()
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
        self.server.process.signal(signal).unwrap();
    }

    /// Whether the process is running.
    pub(crate) fn is_running(&mut self) -> bool {
        self.server.process.is_running()
    }

    /// The user and system CPU time that the process has used.
    pub(crate) fn cpu_time(&self) -> Duration {
        let pid = self.server.process.pid().unwrap();
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
        let fields = stat.rsplit_once(')').unwrap().1.split_whitespace();
        // `utime` and `stime`, in ticks of 10 ms.
        let ticks = fields.skip(11).take(2).map(|it| it.parse::<u64>().unwrap());
        Duration::from_millis(10 * ticks.sum::<u64>())
    }

    /// The bytes of memory that the process holds (`VmRSS`).
    pub(crate) fn memory(&self) -> u64 {
        crate::memory::resident(self.server.process.pid().unwrap())
    }
}
