//! The API server under test, with its etcd and its files.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::SystemTime;

use apiserver::flags::Options;
use apiserver::run;
use apiserver::storage::{Store, route};
use clap::Parser as _;
use http::Method;
use tokio::sync::{oneshot, watch};

use super::{Client, until};

/// The token file: `admin` is in `system:masters`, `alice` and `bob` have no permissions.
const TOKENS: &str = "admin,admin,1,system:masters\nalice,alice,2,developers\nbob,bob,3\nnode,system:node:a,4,system:nodes\n";

/// Whether the tests run against the program in `PINTLE_KUBE_APISERVER`.
pub(crate) fn is_real() -> bool {
    std::env::var_os("PINTLE_KUBE_APISERVER").is_some()
}

/// An etcd, certificates and a directory, on which API servers can be started one after another.
pub(crate) struct Environment {
    pub(crate) etcd: harness::Server,
    pub(crate) pki: pki::Pki,
    directory: tempfile::TempDir,
}

/// A running API server with RBAC. It stops when it is dropped.
pub(crate) struct ApiServer {
    /// Has the token `admin`. The tokens `alice` and `bob` are valid, too.
    pub(crate) client: Client,
    _process: Process,
    pub(crate) environment: Arc<Environment>,
}

enum Process {
    Thread(watch::Sender<bool>, Option<JoinHandle<Result<(), String>>>),
    Child(harness::Process),
}

impl ApiServer {
    /// Starts a server in a new environment.
    pub(crate) async fn start(flags: &[&str]) -> Self {
        Environment::new().start(flags).await.unwrap()
    }
}

impl Environment {
    pub(crate) fn new() -> Arc<Self> {
        let directory = tempfile::tempdir().unwrap();
        let names = pki::Names {
            node: "test".to_owned(),
            host: "test".to_owned(),
            ..pki::Names::default()
        };
        // Without the defaults' election timeout, etcd is ready ten times sooner.
        let fast = [
            "--unsafe-no-fsync",
            "--heartbeat-interval=10",
            "--election-timeout=50",
        ];
        Arc::new(Self {
            etcd: harness::Server::start(harness::peers::etcd().unwrap(), &fast).unwrap(),
            pki: pki::ensure(&directory.path().join("pki"), &names, SystemTime::now()).unwrap(),
            directory,
        })
    }

    /// A client of the etcd.
    pub(crate) fn store(&self) -> Store {
        Store::new(route::to_servers(&[self.etcd.client_url()], None).unwrap())
    }

    /// The path of a file in the environment's directory.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Writes a file, and returns its path.
    pub(crate) fn write(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        fs::write(self.path(name), content).unwrap();
        self.path(name).display().to_string()
    }

    /// Starts a server and waits until it is ready. `flags` are `--name=value` and replace the defaults of that name; a
    /// bare name without dashes removes a default. The error is why the server exited.
    pub(crate) async fn start(self: &Arc<Self>, flags: &[&str]) -> Result<ApiServer, String> {
        self.start_program(std::env::var_os("PINTLE_KUBE_APISERVER"), flags)
            .await
    }

    /// Like [`Self::start`], but always Pintle's server: for tests in which it shares a store with the real one.
    pub(crate) async fn start_pintle(
        self: &Arc<Self>,
        flags: &[&str],
    ) -> Result<ApiServer, String> {
        self.start_program(None, flags).await
    }

    /// Calls `inspect` with a server that has the library's default options.
    pub(crate) async fn with_embedded(&self, inspect: impl AsyncFnOnce(run::Ready)) {
        let options = parse(self.arguments(&[])).unwrap();
        let (_process, ready) = start_thread(options).await.unwrap();
        inspect(ready).await;
    }

    async fn start_program(
        self: &Arc<Self>,
        program: Option<std::ffi::OsString>,
        flags: &[&str],
    ) -> Result<ApiServer, String> {
        let mut arguments = self.arguments(flags);
        let (process, port) = match program {
            Some(program) => {
                let port = harness::free_port().unwrap();
                arguments.push(format!("--secure-port={port}"));
                let mut command = Command::new(program);
                let child = harness::Process::start(command.args(arguments), self.path("log"));
                (Process::Child(child), port)
            }
            None => {
                let mut options = parse(arguments).map_err(|error| error.to_string())?;
                options.reads_events_from_store = true;
                let (process, ready) = start_thread(options).await?;
                (process, ready.address.port())
            }
        };
        let mut process = process;
        let url = format!("https://127.0.0.1:{port}");
        let client = Client::new(url, &self.pki.ca.cert_pem).with_token("admin");
        let mut has_exited = false;
        until("the API server is ready", async || {
            if let Process::Child(child) = &mut process {
                has_exited = !child.is_running();
            }
            let succeeds = async |path: &str| {
                let response = client.request(Method::GET, path).send().await;
                response.is_ok_and(|response| response.status().is_success())
            };
            has_exited || succeeds("/readyz").await && succeeds("/api/v1/namespaces/default").await
        })
        .await;
        if has_exited {
            return Err(fs::read_to_string(self.path("log")).unwrap());
        }
        Ok(ApiServer {
            client,
            _process: process,
            environment: self.clone(),
        })
    }

    fn arguments(&self, flags: &[&str]) -> Vec<String> {
        let (pki, file) = (&self.pki, |path: &PathBuf| path.display().to_string());
        let defaults = [
            ("etcd-servers", self.etcd.client_url()),
            ("bind-address", "127.0.0.1".to_owned()),
            ("advertise-address", "192.0.2.1".to_owned()),
            ("authorization-mode", "Node,RBAC".to_owned()),
            ("token-auth-file", self.write("tokens.csv", TOKENS)),
            ("client-ca-file", file(&pki.ca.cert)),
            ("tls-cert-file", file(&pki.api_server.cert)),
            ("tls-private-key-file", file(&pki.api_server.key)),
            ("service-cluster-ip-range", "10.96.0.0/16".to_owned()),
            (
                "service-account-issuer",
                "https://kubernetes.default.svc".to_owned(),
            ),
            (
                "service-account-key-file",
                file(&pki.service_account.public),
            ),
            (
                "service-account-signing-key-file",
                file(&pki.service_account.private),
            ),
        ];
        let is_given = |name: &str| {
            flags
                .iter()
                .any(|flag| flag.trim_start_matches('-').split('=').next() == Some(name))
        };
        let defaults = defaults.iter().filter(|(name, _)| !is_given(name));
        let defaults = defaults.map(|(name, value)| format!("--{name}={value}"));
        let flags = flags.iter().filter(|flag| flag.starts_with('-'));
        defaults
            .chain(flags.map(|flag| (*flag).to_owned()))
            .collect()
    }
}

fn parse(mut arguments: Vec<String>) -> Result<Options, clap::Error> {
    if !arguments.iter().any(|it| it.starts_with("--secure-port=")) {
        arguments.push("--secure-port=0".to_owned());
    }
    arguments.insert(0, "kube-apiserver".to_owned());
    Options::try_parse_from(arguments)
}

/// Runs Pintle's server on a runtime of its own. `PINTLE_TEST_LOG` sets a log verbosity.
async fn start_thread(options: Options) -> Result<(Process, run::Ready), String> {
    if let Ok(verbosity) = std::env::var("PINTLE_TEST_LOG") {
        telemetry::log::init(verbosity.parse().unwrap());
    }
    let (stop, stopped) = watch::channel(false);
    let (ready, is_ready) = oneshot::channel();
    let thread = std::thread::Builder::new().stack_size(run::THREAD_STACK);
    let thread = thread.spawn(move || {
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        let runtime = runtime.thread_stack_size(run::THREAD_STACK).enable_all();
        runtime.build().unwrap().block_on(async {
            let route = route::to_servers(&options.flags.etcd_servers, None).unwrap();
            let serving = run::serve_with_plugin(options, None, route, stopped, ready);
            serving.await.map_err(|error| error.to_string())
        })
    });
    let thread = thread.unwrap();
    match is_ready.await {
        Ok(ready) => Ok((Process::Thread(stop, Some(thread)), ready)),
        Err(_) => Err(thread.join().unwrap().unwrap_err()),
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Errors are ignored: a test that fails has a better message.
        match self {
            Self::Thread(stop, thread) => {
                stop.send_replace(true);
                drop(thread.take().map(JoinHandle::join));
            }
            Self::Child(child) => child.kill(),
        }
    }
}
