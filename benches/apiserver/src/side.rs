//! Server processes under test: `pintle up`, or the reference API server with its etcd.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use load::server::Server;
use load::server::usage::Usage;
use load::window::Servers;
use tempfile::TempDir;
use tls::Settings;
use tls::{Client, Trust};

use crate::client::{self, Connection};

/// How long a side may take until it is ready.
const READY_WITHIN: Duration = Duration::from_secs(60);

/// What is started.
#[derive(Debug, Clone)]
pub enum Programs {
    /// `pintle`: store and API server in one process, client certificates and RBAC.
    Ours(PathBuf),
    /// The official library on the real etcd; whoever comes may do everything.
    Reference {
        /// The API server.
        api: PathBuf,
        /// Its store.
        etcd: PathBuf,
    },
}

/// A side that runs. It ends, and its directory goes, when dropped.
#[derive(Debug)]
pub struct Side {
    servers: Vec<Server>,
    address: SocketAddr,
    tls: Client,
    ready: Duration,
    _directory: TempDir,
}

impl Side {
    /// Starts it on an empty directory below `below` and waits until it is ready.
    ///
    /// # Errors
    /// It does not get ready.
    pub async fn start(programs: &Programs, below: &Path) -> anyhow::Result<Self> {
        let directory = tempfile::Builder::new().prefix("api-").tempdir_in(below)?;
        let path = directory.path();
        let began = Instant::now();
        let api = local(free_pair()?);
        let (servers, settings, trust) = match programs {
            Programs::Ours(pintle) => {
                let store = free_pair()?;
                let arguments = [
                    "up".to_owned(),
                    "--no-node".to_owned(),
                    format!("--data-dir={}", path.display()),
                    format!("--api-port={}", api.port()),
                    format!("--store-port={store}"),
                ];
                let server = Server::run(pintle, &arguments, api, path.join("pintle.log"))?;
                // The certificates are made by the server.
                while !path.join("admin.kubeconfig").exists() {
                    anyhow::ensure!(began.elapsed() < READY_WITHIN, "no certificates");
                    tokio::time::sleep(Duration::from_millis(2)).await;
                }
                let pki = path.join("pki");
                let settings = Settings {
                    cert: pki.join("admin.crt"),
                    key: pki.join("admin.key"),
                    trusted_ca: pki.join("ca.crt"),
                    ..Settings::default()
                };
                (vec![server], settings, Trust::Checked)
            }
            Programs::Reference { api: program, etcd } => {
                let store = local(free_pair()?);
                let mut below = Server::run(
                    etcd,
                    &etcd_arguments(path, store),
                    store,
                    path.join("etcd.log"),
                )?;
                below.ready().await?;
                let arguments = [
                    format!("--etcd-servers=http://{store}"),
                    "--bind-address=127.0.0.1".to_owned(),
                    format!("--secure-port={}", api.port()),
                    format!("--cert-dir={}", path.join("certificates").display()),
                ];
                let server = Server::run(program, &arguments, api, path.join("api.log"))?;
                (vec![server, below], Settings::default(), Trust::Anybody)
            }
        };
        let tls = Client::new(&settings, trust).context("TLS")?;
        let mut side = Self {
            servers,
            address: api,
            tls,
            ready: Duration::ZERO,
            _directory: directory,
        };
        let ready = client::ready(api, &side.tls, READY_WITHIN).await;
        side.check().and(ready)?;
        side.ready = began.elapsed();
        Ok(side)
    }

    /// From starting the first process to `/readyz` answering 200.
    pub fn ready(&self) -> Duration {
        self.ready
    }

    /// Opens `count` connections.
    ///
    /// # Errors
    /// The server does not take them.
    pub async fn pool(&self, count: usize) -> anyhow::Result<Vec<Connection>> {
        let mut pool = Vec::with_capacity(count);
        for _ in 0..count {
            pool.push(Connection::open(self.address, &self.tls).await?);
        }
        Ok(pool)
    }

    /// Fails with the end of its log when a server is gone.
    ///
    /// # Errors
    /// See there.
    pub fn check(&mut self) -> anyhow::Result<()> {
        self.servers.iter_mut().try_for_each(Server::check)
    }
}

impl Servers for Side {
    fn usage(&self) -> anyhow::Result<Usage> {
        self.servers.iter().map(Server::usage).sum()
    }

    fn reset_peak(&self) -> anyhow::Result<()> {
        self.servers.iter().try_for_each(Server::reset_peak)
    }

    async fn term(&self) -> anyhow::Result<Option<u64>> {
        Ok(None)
    }
}

fn local(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

/// A port that nobody listens on, as on the one after it: a store takes two.
fn free_pair() -> anyhow::Result<u16> {
    for _ in 0..100 {
        let first = TcpListener::bind(local(0))?;
        let port = first.local_addr()?.port();
        let next = port
            .checked_add(1)
            .map(|next| TcpListener::bind(local(next)));
        if matches!(next, Some(Ok(_))) {
            return Ok(port);
        }
    }
    anyhow::bail!("no two free ports in a row")
}

fn etcd_arguments(data: &Path, client: SocketAddr) -> Vec<String> {
    let client_url = format!("http://{client}");
    let peer = format!("http://{}:{}", client.ip(), client.port() + 1);
    vec![
        "--name=etcd".to_owned(),
        format!("--data-dir={}", data.join("etcd").display()),
        format!("--listen-client-urls={client_url}"),
        format!("--advertise-client-urls={client_url}"),
        format!("--listen-peer-urls={peer}"),
        format!("--initial-advertise-peer-urls={peer}"),
        format!("--initial-cluster=etcd={peer}"),
        "--log-level=error".to_owned(),
    ]
}
