//! What the replay would leave behind at the source: keys of the v2 API, and clients that bypass the gateways.
//!
//! etcd's gRPC API reports neither, so each member is asked over HTTP. Its metrics count the streams of watches and of
//! lease renewals. A client without a stream cannot be seen. A member that cannot be asked stops the migration.

use std::time::Duration;

use anyhow::anyhow;
use futures::future::{join_all, try_join_all};
use http::StatusCode;
use proto::etcdserverpb as pb;
use tokio::time::{Instant, sleep, timeout};

use super::cluster::Cluster;
use super::error::{Error, Result};
use super::v2;
use crate::client::{self, Client, method};

/// How long a member may take to answer.
const TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The losses that flags have accepted.
#[derive(Clone, Copy)]
pub(crate) struct Accepted {
    pub(crate) v2_keys: bool,
    pub(crate) clients: bool,
}

/// The source's running members, and what they may keep.
pub(super) struct Leftovers {
    client: Client,
    /// One for each member, unless all losses are accepted.
    endpoints: Vec<String>,
    hidden_v2_keys: Vec<String>,
    accepted: Accepted,
}

impl Leftovers {
    /// Finds each member, at one of the `given` endpoints or else where it advertises itself.
    pub(super) async fn new(
        source: &mut Cluster,
        given: &[String],
        hidden_v2_keys: &[String],
        accepted: Accepted,
    ) -> Result<Self> {
        let mut found = Self {
            client: source.client.clone(),
            endpoints: Vec::new(),
            hidden_v2_keys: hidden_v2_keys.to_vec(),
            accepted,
        };
        if accepted.v2_keys && accepted.clients {
            found.endpoints = given.to_vec();
            return Ok(found);
        }
        let list = source.call(&method::MEMBER_LIST, pb::MemberListRequest::default());
        let members = list.await?.members;
        let pages = join_all(given.iter().map(|at| found.metrics(at))).await;
        for member in &members {
            let is_given =
                |page: &anyhow::Result<String>| page.as_ref().is_ok_and(|page| is_of(page, member));
            let endpoint = match pages.iter().position(is_given) {
                Some(position) => Some(given[position].clone()),
                None => found.advertised(member).await?,
            };
            found.endpoints.extend(endpoint);
        }
        // A cluster that serves has a majority, so these members are not down but out of reach.
        if found.endpoints.len() <= members.iter().filter(|it| !it.is_learner).count() / 2 {
            let why = pages.into_iter().find_map(Result::err);
            let why = why.unwrap_or_else(|| anyhow!("most members refuse the connection"));
            return Err(Error::Member(given.join(","), why));
        }
        Ok(found)
    }

    /// The v2 keys that are to be copied; `None` if no member serves them, or they are discarded.
    pub(super) async fn v2_keys(&self) -> Result<Option<v2::Tree>> {
        for endpoint in self.endpoints.iter().filter(|_| !self.accepted.v2_keys) {
            if let Some(tree) = self.v2(endpoint).read_source(&self.hidden_v2_keys).await? {
                return Ok(Some(tree));
            }
        }
        Ok(None)
    }

    /// A member that serves the v2 API, whether or not its keys are copied.
    pub(super) async fn v2_endpoint(&self) -> Option<String> {
        let asked = self.endpoints.iter().map(async |endpoint| {
            let is_served = self.v2(endpoint).is_served().await;
            is_served.then(|| endpoint.clone())
        });
        join_all(asked).await.into_iter().flatten().next()
    }

    fn v2<'a>(&'a self, endpoint: &'a str) -> v2::Api<'a> {
        let client = &self.client;
        v2::Api { client, endpoint }
    }

    /// Fails if the members have more streams than the migration's `own`, even after `patience` for closed ones to end.
    pub(super) async fn check_clients(&self, own: u64, patience: Duration) -> Result<()> {
        if self.accepted.clients {
            return Ok(());
        }
        let count = async |endpoint: &String| {
            let page = self.metrics(endpoint).await;
            let page = page.map_err(|why| Error::Member(endpoint.clone(), why))?;
            Ok::<_, Error>(streams(&page) + self.v2(endpoint).watchers().await?)
        };
        let deadline = Instant::now() + patience;
        loop {
            let is_last = Instant::now() >= deadline;
            let counts = try_join_all(self.endpoints.iter().map(count)).await?;
            let foreign = counts.iter().sum::<u64>().saturating_sub(own);
            if foreign == 0 {
                return Ok(());
            }
            if is_last {
                return Err(Error::Clients(foreign));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The advertised URL at which a member answers. There is none if it is down, or has never started.
    async fn advertised(&self, member: &pb::Member) -> Result<Option<String>> {
        let mut outcome = Ok(None);
        for url in &member.client_ur_ls {
            let why = match self.metrics(url).await {
                Ok(page) if is_of(&page, member) => return Ok(Some(url.clone())),
                Ok(_) => anyhow!("another member answers"),
                Err(why) if why.to_string().ends_with("connection refused") => continue,
                Err(why) => why,
            };
            outcome = Err(Error::Member(url.clone(), why));
        }
        outcome
    }

    async fn metrics(&self, endpoint: &str) -> anyhow::Result<String> {
        let answer = timeout(TIMEOUT, self.client.http(endpoint, client::get("/metrics"))).await;
        let answer = answer.map_err(|_| anyhow!("it does not answer"))??;
        match answer.status() {
            StatusCode::OK => Ok(String::from_utf8_lossy(answer.body()).into_owned()),
            status => Err(anyhow!("/metrics answers {status}")),
        }
    }
}

/// Whether these are the metrics of `member`.
fn is_of(page: &str, member: &pb::Member) -> bool {
    sum(page, "etcd_server_id", &format!("\"{:x}\"", member.id)) > 0
}

/// The open streams of watches, which include those of waiting locks and elections, and of renewals.
fn streams(page: &str) -> u64 {
    let renewals = |name| sum(page, name, "\"LeaseKeepAlive\"");
    let open =
        renewals("grpc_server_started_total").saturating_sub(renewals("grpc_server_handled_total"));
    open + sum(page, "etcd_debugging_mvcc_watch_stream_total", "")
}

/// Adds up those series of a metric whose labels contain `label`.
fn sum(page: &str, name: &str, label: &str) -> u64 {
    let lines = page.lines().filter_map(|line| line.strip_prefix(name));
    let series = lines.filter(|rest| rest.starts_with([' ', '{']) && rest.contains(label));
    let values = series.filter_map(|rest| rest.rsplit(' ').next()?.parse::<f64>().ok());
    values.sum::<f64>() as u64
}
