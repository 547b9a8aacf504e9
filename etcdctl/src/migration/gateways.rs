//! Controls the gateways through which the clients connect.

use std::path::PathBuf;
use std::time::Duration;

use futures::future::{join_all, try_join_all};
use serde::{Deserialize, Serialize};
use store::switchover::{Link, Reply, Request, Step, Token};
use tokio::net::TcpStream;

use super::error::{Error, Result};

/// How long a gateway may take to answer.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The same for one that is said to be gone, while clients wait.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The gateways of a migration; there may be none.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Gateways {
    pub(crate) addresses: Vec<String>,
    pub(crate) token_file: PathBuf,
}

/// Links to all gateways. Dropping them ends a hold.
pub(super) struct Links(Vec<Gateway>);

struct Gateway {
    address: String,
    migration: u64,
    link: Link,
}

impl Gateways {
    pub(super) async fn connect(&self, migration: u64) -> Result<Links> {
        let dials = self
            .addresses
            .iter()
            .map(|address| self.dial(address, migration));
        try_join_all(dials).await.map(Links)
    }

    /// Asks each gateway on a new link. One that fails does not keep the step from the others.
    pub(super) async fn ask(&self, migration: u64, step: &Step) -> Result<()> {
        let ask = async |address: &String| self.dial(address, migration).await?.ask(step).await;
        join_all(self.addresses.iter().map(ask))
            .await
            .into_iter()
            .collect()
    }

    /// Whether a gateway at `address` obeys this migration.
    pub(super) async fn answers(&self, address: &str, migration: u64) -> bool {
        let step = Step::Check(Vec::new());
        let probe = async { self.dial(address, migration).await?.ask(&step).await };
        matches!(tokio::time::timeout(PROBE_TIMEOUT, probe).await, Ok(Ok(())))
    }

    async fn dial(&self, address: &str, migration: u64) -> Result<Gateway> {
        let token = Token::read(&self.token_file)?;
        let opening = async { Link::open(TcpStream::connect(address).await?, token).await };
        Ok(Gateway {
            address: address.to_owned(),
            migration,
            link: limited(address, opening).await?,
        })
    }
}

impl Links {
    pub(super) async fn ask(&mut self, step: &Step) -> Result<()> {
        let asked = self.0.iter_mut().map(|gateway| gateway.ask(step));
        join_all(asked).await.into_iter().collect()
    }
}

impl Gateway {
    async fn ask(&mut self, step: &Step) -> Result<()> {
        let request = Request {
            migration: self.migration,
            step: step.clone(),
        };
        let exchange = async {
            self.link.send(&request).await?;
            self.link.receive::<Reply>().await
        };
        let reply = limited(&self.address, exchange).await?;
        reply.map_err(|why| Error::Gateway(self.address.clone(), why.to_string()))
    }
}

async fn limited<T>(
    address: &str,
    work: impl Future<Output = Result<T, store::switchover::Error>>,
) -> Result<T> {
    let why = match tokio::time::timeout(TIMEOUT, work).await {
        Ok(Ok(output)) => return Ok(output),
        Ok(Err(why)) => why.to_string(),
        Err(_) => "it does not answer".to_owned(),
    };
    Err(Error::Gateway(address.to_owned(), why))
}
