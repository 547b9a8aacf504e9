//! The gateway's part in a live migration: serves the [`switchover`] protocol, and remembers its outcome in a file.
//!
//! A step is acknowledged only when it is durable, so a restart never leads clients back to a cluster that they have left.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use dial::srv::Server;
use serde::{Deserialize, Serialize};
use store::logging::Json;
use store::switchover::{Error, Link, Refusal, Reply, Request, Step, Token};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::remotes::Remotes;
use super::route::{Hold, Route};
use super::socket::{accept, bind, dial, server};
use crate::error::StartError;

/// The format of the state file.
const VERSION: u32 = 1;
/// The longest life of a link, so that the hold of a migration whose machine has died ends.
const LINK_TIMEOUT: Duration = Duration::from_secs(90);

/// The flags that let a live migration move the clients.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct MigrationFlags {
    /// Address (`ip:port`) on which `etcdctl migration` may move the clients to another cluster
    #[arg(long, global = true)]
    migration_addr: Option<SocketAddr>,
    /// File with the secret that `etcdctl migration` must know
    #[arg(long, global = true)]
    migration_token_file: Option<PathBuf>,
    /// File in which the gateway remembers a move; the members in it replace --endpoints and --discovery-srv
    #[arg(long, global = true)]
    migration_state_file: Option<PathBuf>,
}

/// The content of the state file.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Saved {
    version: u32,
    /// Empty until the first move.
    endpoints: Vec<String>,
    /// The migration that keeps the clients waiting.
    closed_by: Option<u64>,
    /// The migration that set `endpoints`.
    moved_by: Option<u64>,
}

/// The control port, before it serves.
pub(super) struct Control {
    listener: TcpListener,
    token: Token,
    path: PathBuf,
    saved: Saved,
}

impl Control {
    /// Reads the files and binds the port. Returns `None` without the flags.
    pub(super) async fn open(flags: &MigrationFlags) -> Result<Option<Self>, StartError> {
        let (address, token, path) = match (
            flags.migration_addr,
            &flags.migration_token_file,
            &flags.migration_state_file,
        ) {
            (None, None, None) => return Ok(None),
            (Some(address), Some(token), Some(path)) => (address, token, path.clone()),
            _ => {
                let text = "--migration-addr, --migration-token-file and --migration-state-file must be given together";
                return Err(StartError::Invalid(text.to_owned()));
            }
        };
        let token = Token::read(token)?;
        let listener = bind(address).await?;
        match Saved::load(&path) {
            Ok(saved) => Ok(Some(Self {
                listener,
                token,
                path,
                saved,
            })),
            Err(source) => Err(StartError::MigrationState { path, source }),
        }
    }

    /// The members of the last move, if there was one.
    pub(super) fn servers(&self) -> Vec<Server> {
        parse(&self.saved.endpoints).unwrap_or_default()
    }

    /// Restores the saved state, and serves in the background.
    pub(super) async fn start(self, route: Arc<Route>) {
        let Self {
            listener,
            token,
            path,
            saved,
        } = self;
        if !saved.endpoints.is_empty() {
            tracing::info!(path = %path.display(), "a migration has replaced the configured endpoints");
        }
        let mut closed = None;
        if saved.closed_by.is_some() {
            tracing::warn!("clients wait until the interrupted migration is resumed or aborted");
            closed = Some(route.hold().await);
        }
        let gateway = Arc::new(Mutex::new(Gateway {
            route,
            path,
            saved,
            closed,
            generation: 0,
        }));
        tokio::spawn(async move {
            loop {
                let serving = serve(accept(&listener).await, token.clone(), Arc::clone(&gateway));
                tokio::spawn(async move {
                    if let Ok(Err(error)) = timeout(LINK_TIMEOUT, serving).await
                        && !matches!(error, Error::Closed)
                    {
                        tracing::warn!(%error, "failed to serve a migration");
                    }
                });
            }
        });
    }
}

async fn serve(stream: TcpStream, token: Token, gateway: Arc<Mutex<Gateway>>) -> Result<(), Error> {
    let mut link = Link::open(stream, token).await?;
    let mut hold = None;
    loop {
        // A wrong signature gets no reply, whose own signature would let a stranger guess the token offline.
        let request = link.receive().await?;
        let reply = gateway.lock().await.execute(request, &mut hold).await;
        link.send(&reply).await?;
    }
}

/// The state that all links share.
struct Gateway {
    route: Arc<Route>,
    path: PathBuf,
    saved: Saved,
    /// The hold that stands for `saved.closed_by`.
    closed: Option<Hold>,
    /// Counts the `Reopen` steps, so that a `Close` which one has overtaken is refused.
    generation: u64,
}

impl Gateway {
    /// Takes one step. `hold` belongs to the link that asks, and has the generation in which it began.
    async fn execute(&mut self, request: Request, hold: &mut Option<(Hold, u64)>) -> Reply {
        let asking = Some(request.migration);
        let is_own = self.saved.closed_by == asking;
        if matches!(request.step, Step::Reopen) {
            self.generation += 1;
        }
        match request.step {
            Step::Reopen if !is_own => {}
            Step::Move(_) if self.saved.moved_by == asking => {}
            _ if self.saved.closed_by.is_some() && !is_own => return Err(Refusal::Taken),
            Step::Check(endpoints) => {
                for address in Remotes::new(parse(&endpoints)?).addresses() {
                    dial(address)
                        .await
                        .map_err(|error| Refusal::Endpoint(error.to_string()))?;
                }
            }
            Step::Hold => {
                *hold = Some((self.route.hold().await, self.generation));
                tracing::info!("holding clients back for a migration");
            }
            Step::Close => {
                hold.take_if(|(_, generation)| *generation != self.generation);
                if hold.is_none() && !is_own {
                    return Err(Refusal::Released);
                }
                self.save(Saved {
                    closed_by: asking,
                    ..self.saved.clone()
                })?;
                self.closed = Some(self.route.hold().await);
                *hold = None;
            }
            Step::Move(endpoints) => {
                let remotes = Remotes::new(parse(&endpoints)?);
                let hold = self.route.hold().await;
                self.save(Saved {
                    version: VERSION,
                    endpoints,
                    closed_by: None,
                    moved_by: asking,
                })?;
                tracing::info!(endpoints = ?Json(&remotes.addresses()), "moved clients to another cluster");
                self.route.replace(remotes, &hold);
                self.closed = None;
            }
            Step::Reopen => {
                self.save(Saved {
                    closed_by: None,
                    ..self.saved.clone()
                })?;
                self.closed = None;
            }
            _ => return Err(Refusal::Unknown),
        }
        Ok(())
    }

    fn save(&mut self, saved: Saved) -> Reply {
        let written = saved.write(&self.path);
        written.map_err(|why| Refusal::State(self.path.clone(), why.to_string()))?;
        self.saved = saved;
        Ok(())
    }
}

impl Saved {
    /// Reads the file. A missing one is created, which shows before any switch that it can be written.
    fn load(path: &Path) -> io::Result<Self> {
        if !path.try_exists()? {
            let first = Self {
                version: VERSION,
                ..Self::default()
            };
            first.write(path)?;
        }
        let json: serde_json::Value = serde_json::from_slice(&std::fs::read(path)?)?;
        if json["version"] != VERSION {
            let text = format!(
                "its version is {}, and this release reads {VERSION}",
                json["version"]
            );
            return Err(io::Error::other(text));
        }
        let saved: Self = serde_json::from_value(json)?;
        parse(&saved.endpoints).map_err(io::Error::other)?;
        Ok(saved)
    }

    fn write(&self, path: &Path) -> io::Result<()> {
        osutil::fs::write_private(path, &serde_json::to_vec_pretty(self)?)
    }
}

fn parse(endpoints: &[String]) -> Result<Vec<Server>, Refusal> {
    let servers = endpoints.iter().map(|endpoint| server(endpoint));
    servers
        .collect::<Result<_, _>>()
        .map_err(|error| Refusal::Endpoint(error.to_string()))
}

#[test]
fn a_state_file_of_version_1_is_read_whole() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/tcp/state-1.json");
    let text = std::fs::read_to_string(&path).unwrap();
    let saved = Saved::load(&path).unwrap();
    assert_eq!(
        serde_json::to_string_pretty(&saved).unwrap(),
        text.trim_end()
    );
}
