//! Client of the v3 discovery service: each member registers in another etcd cluster and waits until the expected
//! number of members has registered.

use std::time::Duration;

use dial::{Connection, Pings, Target};
use proto::etcdserverpb as pb;
use proto::mvccpb::KeyValue;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Request;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;

use super::registry::{Registry, member_key, members_prefix, parse_size, size_key};
use crate::config::discovery::Service;

/// The first backoff is twice this; the second constant limits the doublings.
const BACKOFF_BASE: Duration = Duration::from_secs(1);
const BACKOFF_DOUBLINGS_MAX: u32 = 8;
/// etcd identifies this error only by its message.
const AUTH_NOT_ENABLED: &str = "etcdserver: authentication is not enabled";

/// A permanent discovery error.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failed {
    /// The expected cluster size is not set.
    #[error("discovery: size key not found")]
    NoSize,
    /// The cluster size is not a valid number.
    #[error("discovery: size key is bad")]
    BadSize,
    /// The expected number of members registered before this one.
    #[error("discovery: cluster is full")]
    Full,
    /// The certificates cannot be used.
    #[error("{0}")]
    Tls(#[from] tls::Error),
}

/// A transient error.
#[derive(Debug, thiserror::Error)]
enum Transient {
    #[error("no endpoint")]
    NoEndpoint,
    #[error("{0}")]
    Dial(dial::Error),
    #[error("{}", .0.message())]
    Rpc(#[from] tonic::Status),
    #[error("context deadline exceeded")]
    Timeout,
    #[error("watch closed")]
    WatchClosed,
    #[error("{0}")]
    WatchCanceled(String),
}

/// Registers this member, and returns all members in the format of `--initial-cluster`.
///
/// # Errors
/// See [`Failed`]. An unreachable service is retried forever.
pub(super) async fn join(settings: &Service, id: u64, own: &str) -> Result<String, Failed> {
    let tls = match &settings.tls {
        Some(files) => {
            let trust = match settings.skips_verification {
                true => tls::Trust::Anybody,
                false => tls::Trust::Checked,
            };
            Some(tls::Client::new(files, trust)?)
        }
        None => None,
    };
    let mut session = Session {
        settings,
        tls,
        key: member_key(&settings.token, id),
        retries: 0,
    };
    let joined = session.join(own).await;
    match &joined {
        Ok(cluster) => tracing::info!(cluster, "discovery joined cluster successfully"),
        Err(error) => tracing::error!(%error, "discovery failed to join cluster"),
    }
    joined
}

struct Session<'a> {
    settings: &'a Service,
    tls: Option<tls::Client>,
    key: String,
    retries: u32,
}

/// The cluster's size and members, as read from the discovery service.
struct ClusterInfo {
    size: usize,
    registry: Registry,
    revision: i64,
}

impl Session<'_> {
    async fn join(&mut self, own: &str) -> Result<String, Failed> {
        self.check().await?;
        while let Err(error) = self.register(own).await {
            tracing::warn!(
                memberKey = self.key,
                %error,
                "failed to register members itself to the discovery service"
            );
            self.back_off("register member itself").await;
        }
        self.retries = 0;
        tracing::info!(
            memberKey = self.key,
            memberInfo = own,
            "register member itself successfully"
        );
        let mut known = self.check().await?;
        while known.registry.len() < known.size {
            tracing::info!(
                clusterSize = known.size,
                "found-peers" = known.registry.len(),
                "waiting for peers from discovery service"
            );
            if let Err(error) = self.follow(&mut known).await {
                tracing::warn!(%error, "failed to wait for peers from discovery service");
                self.back_off("cluster status check").await;
                known = self.check().await?;
            }
        }
        tracing::info!(
            clusterSize = known.size,
            "found-peers" = known.registry.len(),
            "found all needed peers from discovery service"
        );
        Ok(known.registry.initial_cluster(known.size))
    }

    /// Reads the cluster size and the registered members.
    async fn check(&mut self) -> Result<ClusterInfo, Failed> {
        loop {
            match self.read_cluster().await {
                Ok(Ok(known)) => {
                    self.retries = 0;
                    let is_full = known.registry.is_full_for(&self.key, known.size);
                    return if is_full {
                        Err(Failed::Full)
                    } else {
                        Ok(known)
                    };
                }
                Ok(Err(failed)) => return Err(failed),
                Err(error) => {
                    tracing::warn!(%error, "failed to get cluster from discovery service");
                    self.back_off("cluster status check").await;
                }
            }
        }
    }

    async fn read_cluster(&self) -> Result<Result<ClusterInfo, Failed>, Transient> {
        let (channel, token) = self.connect().await?;
        let size = range(size_key(&self.settings.token), Vec::new());
        let size = self.read(&channel, token.as_ref(), size).await?;
        let Some(size) = size.kvs.first() else {
            return Ok(Err(Failed::NoSize));
        };
        let Some(size) = parse_size(&size.value) else {
            return Ok(Err(Failed::BadSize));
        };
        let (prefix, end) = self.members();
        let found = self
            .read(&channel, token.as_ref(), range(prefix, end))
            .await?;
        let mut known = ClusterInfo {
            size,
            registry: Registry::default(),
            revision: found.header.map_or(0, |header| header.revision),
        };
        for pair in &found.kvs {
            add_member(&mut known.registry, pair);
        }
        Ok(Ok(known))
    }

    fn members(&self) -> (String, Vec<u8>) {
        let prefix = members_prefix(&self.settings.token);
        let mut end = prefix.clone().into_bytes();
        if let Some(last) = end.last_mut() {
            *last += 1;
        }
        (prefix, end)
    }

    async fn register(&self, own: &str) -> Result<(), Transient> {
        let (channel, token) = self.connect().await?;
        let put = pb::PutRequest {
            key: self.key.clone().into(),
            value: own.to_owned().into(),
            ..Default::default()
        };
        let mut kv = pb::kv_client::KvClient::new(channel);
        let putting = kv.put(by(token.as_ref(), put));
        self.in_time(putting).await.map(drop)
    }

    /// Watches until the remaining members have registered.
    async fn follow(&self, known: &mut ClusterInfo) -> Result<(), Transient> {
        let (channel, token) = self.connect().await?;
        let (prefix, end) = self.members();
        let create = pb::WatchCreateRequest {
            key: prefix.into(),
            range_end: end.into(),
            start_revision: known.revision + 1,
            ..Default::default()
        };
        let request = pb::WatchRequest {
            request_union: Some(pb::watch_request::RequestUnion::CreateRequest(create)),
        };
        // Dropping the sender would end the stream.
        let (sender, receiver) = mpsc::channel(1);
        let _ = sender.try_send(request);
        let mut watch = pb::watch_client::WatchClient::new(channel);
        let watching = watch.watch(by(token.as_ref(), ReceiverStream::new(receiver)));
        let mut responses = self.in_time(watching).await?.into_inner();
        while known.registry.len() < known.size {
            let response = match responses.next().await {
                Some(Ok(response)) if !response.canceled => response,
                Some(Ok(response)) => return Err(Transient::WatchCanceled(response.cancel_reason)),
                Some(Err(why)) => return Err(why.into()),
                None => return Err(Transient::WatchClosed),
            };
            let pairs = response.events.iter().filter_map(|event| event.kv.as_ref());
            for pair in pairs {
                add_member(&mut known.registry, pair);
                known.revision = pair.mod_revision;
            }
        }
        Ok(())
    }

    /// Connects to the first reachable endpoint, and authenticates if a user is configured.
    async fn connect(&self) -> Result<(Channel, Option<AsciiMetadataValue>), Transient> {
        let pings = Pings {
            interval: self.settings.keepalive_time,
            timeout: self.settings.keepalive_timeout,
        };
        let mut latest = Transient::NoEndpoint;
        for endpoint in &self.settings.endpoints {
            let target = Target::parse(endpoint.trim());
            let opening = Connection::open(&target, self.tls.as_ref(), pings);
            match timeout(self.settings.dial_timeout, opening).await {
                Ok(Ok(connection)) => {
                    let token = self.log_in(&connection.channel).await?;
                    return Ok((connection.channel, token));
                }
                Ok(Err(why)) => latest = Transient::Dial(why),
                Err(_) => latest = Transient::Timeout,
            }
        }
        Err(latest)
    }

    async fn log_in(&self, channel: &Channel) -> Result<Option<AsciiMetadataValue>, Transient> {
        let Some((name, password)) = self.settings.login.clone() else {
            return Ok(None);
        };
        let mut auth = pb::auth_client::AuthClient::new(channel.clone());
        let request = auth.authenticate(pb::AuthenticateRequest { name, password });
        match self.in_time(request).await {
            Ok(reply) => Ok(reply.into_inner().token.parse().ok()),
            // A service without authentication needs no token.
            Err(Transient::Rpc(status)) if status.message() == AUTH_NOT_ENABLED => Ok(None),
            Err(why) => Err(why),
        }
    }

    async fn read(
        &self,
        channel: &Channel,
        token: Option<&AsciiMetadataValue>,
        request: pb::RangeRequest,
    ) -> Result<pb::RangeResponse, Transient> {
        let mut kv = pb::kv_client::KvClient::new(channel.clone());
        let reading = kv.range(by(token, request));
        Ok(self.in_time(reading).await?.into_inner())
    }

    async fn in_time<T>(
        &self,
        call: impl Future<Output = Result<T, tonic::Status>>,
    ) -> Result<T, Transient> {
        match timeout(self.settings.request_timeout, call).await {
            Ok(outcome) => outcome.map_err(Transient::Rpc),
            Err(_) => Err(Transient::Timeout),
        }
    }

    async fn back_off(&mut self, reason: &str) {
        self.retries = (self.retries + 1).min(BACKOFF_DOUBLINGS_MAX);
        let backoff = BACKOFF_BASE * 2_u32.pow(self.retries);
        tracing::warn!(reason, backoff = ?backoff, "retry connecting to discovery service");
        sleep(backoff).await;
    }
}

fn range(key: String, end: Vec<u8>) -> pb::RangeRequest {
    pb::RangeRequest {
        key: key.into(),
        range_end: end.into(),
        ..Default::default()
    }
}

/// Builds a request with the auth token.
fn by<T>(token: Option<&AsciiMetadataValue>, message: T) -> Request<T> {
    let mut request = Request::new(message);
    if let Some(token) = token {
        request.metadata_mut().insert("token", token.clone());
    }
    request
}

fn add_member(registry: &mut Registry, pair: &KeyValue) {
    let (key, value) = (
        String::from_utf8_lossy(&pair.key),
        String::from_utf8_lossy(&pair.value),
    );
    match registry.add(pair) {
        Ok(()) => tracing::info!(
            memberKey = %key,
            memberInfo = %value,
            "found peer from discovery service"
        ),
        Err(why) => tracing::warn!(memberKey = %key, memberInfo = %value, "{why}"),
    }
}
