//! Throughput at one member: puts, linearizable gets, and renewals on one stream.

use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use futures::future::try_join_all;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use proto::etcdserverpb::kv_client::KvClient;
use proto::etcdserverpb::lease_client::LeaseClient;
use proto::etcdserverpb::{LeaseGrantRequest, LeaseKeepAliveRequest, PutRequest, RangeRequest};
use tonic::transport::Channel;

/// The leases that are renewed on one stream.
pub(super) const LEASES: u32 = 20_000;
/// Longer than a run.
const LEASE_TTL: i64 = 3600;
const GRANTS_IN_FLIGHT: usize = 500;
/// How long puts or gets are sent.
const WINDOW: Duration = Duration::from_secs(1);
/// When renewals are cut short: in series, 20,000 round trips of 10 ms take minutes.
pub(super) const RENEWAL_LIMIT: Duration = Duration::from_secs(4);
const VALUE_BYTES: usize = 256;

/// What is measured. Puts and gets come from this many concurrent clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Load {
    Puts(usize),
    Gets(usize),
    Renewals,
}

impl Load {
    pub(super) const ALL: [Load; 5] = [
        Load::Puts(1),
        Load::Puts(100),
        Load::Gets(1),
        Load::Gets(100),
        Load::Renewals,
    ];

    /// The requests per second that `member` completes.
    pub(super) async fn rate(self, member: &Channel) -> anyhow::Result<f64> {
        let (Load::Puts(clients) | Load::Gets(clients)) = self else {
            return renew(member).await;
        };
        let start = Instant::now();
        let counts = try_join_all((0..clients).map(|client| self.repeat(member, client, start)));
        let total: u32 = counts.await?.iter().sum();
        Ok(f64::from(total) / start.elapsed().as_secs_f64())
    }

    async fn repeat(self, member: &Channel, client: usize, start: Instant) -> anyhow::Result<u32> {
        let mut kv = KvClient::new(member.clone());
        let mut count = 0;
        while start.elapsed() < WINDOW {
            let key = format!("load/{client}").into();
            if let Load::Puts(_) = self {
                let value = vec![b'x'; VALUE_BYTES].into();
                kv.put(PutRequest {
                    key,
                    value,
                    ..PutRequest::default()
                })
                .await?;
            } else {
                kv.range(RangeRequest {
                    key,
                    ..RangeRequest::default()
                })
                .await?;
            }
            count += 1;
        }
        Ok(count)
    }
}

/// Grants the leases that [`Load::Renewals`] renews.
pub(super) async fn grant_leases(member: &Channel) -> anyhow::Result<()> {
    let grant = async |id: u32| {
        let request = LeaseGrantRequest {
            id: id.into(),
            ttl: LEASE_TTL,
        };
        LeaseClient::new(member.clone())
            .lease_grant(request)
            .await
            .map(drop)
    };
    let grants = stream::iter(1..=LEASES)
        .map(grant)
        .buffer_unordered(GRANTS_IN_FLIGHT);
    grants.try_collect().await.context("failed to grant leases")
}

async fn renew(member: &Channel) -> anyhow::Result<f64> {
    let requests = (1..=LEASES).map(|id| LeaseKeepAliveRequest { id: id.into() });
    // The stream stays open, as a client's does.
    let requests = stream::iter(requests).chain(stream::pending());
    let start = Instant::now();
    let mut client = LeaseClient::new(member.clone());
    let mut responses = client.lease_keep_alive(requests).await?.into_inner();
    let mut renewed = 0;
    while renewed < LEASES && start.elapsed() < RENEWAL_LIMIT {
        let response = responses
            .message()
            .await?
            .context("the stream of renewals ended")?;
        ensure!(response.ttl > 0, "lease {} is lost", response.id);
        renewed += 1;
    }
    Ok(f64::from(renewed) / start.elapsed().as_secs_f64())
}
