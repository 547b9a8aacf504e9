//! The gRPC client for one instance of a DRA driver. The API's versions differ only in the paths of their methods.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use http::uri::PathAndQuery;
use parking_lot::Mutex;
use pluginapi::dra::{
    Claim, ClaimsRequest, Device, HealthReport, PrepareResponse, UnprepareResponse,
};
use pluginapi::registration::PluginInfo;
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep, timeout};
use tonic::client::Grpc;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};
use tonic_prost::ProstCodec;

use super::Error;
use super::health::Health;
use crate::host::plugin_socket::{self, CallError, is_driver_name, truncate};

/// As drivers announce them, the preferred one first.
const SERVICES: [&str; 2] = ["v1.DRAPlugin", "v1beta1.DRAPlugin"];
const HEALTH_SERVICES: [&str; 2] = ["v1.DRAResourceHealth", "v1alpha1.DRAResourceHealth"];
/// The timeout of a call, as in Kubernetes.
const TIMEOUT: Duration = Duration::from_secs(45);
const MAX_RESPONSE: usize = 1 << 20;
/// How often the connection and the age of health reports are checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Bounds the pod syncs that a driver can cause.
const MIN_REPORT_INTERVAL: Duration = Duration::from_millis(100);

/// An instance of a driver.
pub(crate) struct Plugin {
    pub(super) driver: String,
    pub(super) health: Mutex<Health>,
    socket: PathBuf,
    service: &'static str,
    health_service: Option<&'static str>,
    /// Reconnects by itself.
    channel: OnceCell<Channel>,
    is_reachable: AtomicBool,
}

impl Plugin {
    /// Validates the `PluginInfo` of the plugin at the socket `registration`.
    pub(crate) fn new(registration: &Path, info: &PluginInfo) -> Result<Self, Error> {
        let invalid = |cause| Error::InvalidDriver(truncate(&info.name).to_owned(), cause);
        if !is_driver_name(&info.name) {
            return Err(invalid(
                "its name must be a DNS subdomain of at most 63 characters",
            ));
        }
        let is_served = |name: &&str| info.supported_versions.iter().any(|it| it == name);
        let service = SERVICES.into_iter().find(is_served);
        let socket = plugin_socket::endpoint(registration, &info.endpoint);
        Ok(Self {
            driver: info.name.clone(),
            health: Mutex::default(),
            socket: socket
                .ok_or_else(|| invalid("its endpoint is not the absolute path of a Unix socket"))?,
            service: service
                .ok_or_else(|| invalid("it supports neither v1.DRAPlugin nor v1beta1.DRAPlugin"))?,
            health_service: HEALTH_SERVICES.into_iter().find(is_served),
            channel: OnceCell::new(),
            is_reachable: AtomicBool::new(true),
        })
    }

    pub(super) fn is_reachable(&self) -> bool {
        self.is_reachable.load(Ordering::Relaxed)
    }

    pub(super) async fn prepare(&self, claim: &Claim) -> Result<Vec<Device>, Error> {
        let result = |mut response: PrepareResponse| {
            response
                .claims
                .remove(&claim.uid)
                .map(|it| (it.devices, it.error))
        };
        self.call_for("NodePrepareResources", claim, result).await
    }

    pub(super) async fn unprepare(&self, claim: &Claim) -> Result<(), Error> {
        let result = |mut response: UnprepareResponse| {
            response.claims.remove(&claim.uid).map(|it| ((), it.error))
        };
        self.call_for("NodeUnprepareResources", claim, result).await
    }

    /// Tracks whether the instance responds, for as long as it is polled: one that is killed leaves its sockets behind.
    pub(super) async fn monitor(&self, on_change: impl Fn()) {
        loop {
            let checked = self
                .call::<(), ()>("/grpc.health.v1.Health/Check", ())
                .await;
            // Most drivers respond with `Unimplemented`.
            let is_reachable = matches!(
                checked,
                Ok(()) | Err(Error::Call(CallError { is_final: true, .. }))
            );
            if self.is_reachable.swap(is_reachable, Ordering::Relaxed) != is_reachable {
                if let (false, Err(error)) = (is_reachable, &checked) {
                    tracing::warn!(driver = self.driver, %error, "failed to reach a DRA driver");
                }
                on_change();
            }
            sleep(CHECK_INTERVAL).await;
        }
    }

    /// Tracks the health of the devices, for as long as it is polled.
    pub(super) async fn watch_health(&self, on_change: impl Fn()) {
        if let Some(service) = self.health_service {
            loop {
                match self.receive_health(service, &on_change).await {
                    Err(Error::Call(error)) if error.code == Code::Unimplemented => break,
                    Err(error) => {
                        tracing::debug!(driver = self.driver, %error, "failed to watch the health of devices")
                    }
                    Ok(()) => {}
                }
                if self.health.lock().clear() {
                    on_change();
                }
                sleep(CHECK_INTERVAL).await;
            }
        }
        std::future::pending().await
    }

    async fn receive_health(&self, service: &str, on_change: &impl Fn()) -> Result<(), Error> {
        let mut client = self.client().await?;
        ready(&mut client).await.map_err(CallError::from)?;
        let (path, codec) = (
            parse(&format!("/{service}/NodeWatchResources")),
            ProstCodec::<(), HealthReport>::default(),
        );
        let response = client.server_streaming(Request::new(()), path, codec).await;
        let mut reports = response.map_err(CallError::from)?.into_inner();
        loop {
            let received = timeout(CHECK_INTERVAL, reports.message()).await;
            let received = received.unwrap_or(Ok(Some(HealthReport::default())));
            let Some(report) = received.map_err(CallError::from)? else {
                return Ok(());
            };
            if self.health.lock().update(report, Instant::now()) {
                on_change();
            }
            sleep(MIN_REPORT_INTERVAL).await;
        }
    }

    /// `result` extracts the claim's value and error message from the response.
    async fn call_for<R: prost::Message + Default + 'static, T>(
        &self,
        method: &'static str,
        claim: &Claim,
        result: impl FnOnce(R) -> Option<(T, String)>,
    ) -> Result<T, Error> {
        let path = format!("/k8s.io.kubelet.pkg.apis.dra.{}/{method}", self.service);
        let request = ClaimsRequest {
            claims: vec![claim.clone()],
        };
        let cause = match self.call::<_, R>(&path, request).await.map(result) {
            Ok(Some((value, error))) if error.is_empty() => return Ok(value),
            Ok(Some((_, error))) => Error::Rejected(truncate(&error).to_owned()),
            Ok(None) => Error::Skipped,
            Err(error) => error,
        };
        Err(Error::Driver {
            method,
            driver: self.driver.clone(),
            claim: claim.name.clone(),
            source: Box::new(cause),
        })
    }

    async fn call<Q: prost::Message + 'static, R: prost::Message + Default + 'static>(
        &self,
        path: &str,
        request: Q,
    ) -> Result<R, Error> {
        let mut client = self.client().await?;
        let response = async {
            ready(&mut client).await?;
            client
                .unary(
                    Request::new(request),
                    parse(path),
                    ProstCodec::<Q, R>::default(),
                )
                .await
        };
        Ok(plugin_socket::call(TIMEOUT, response).await?)
    }

    async fn client(&self) -> Result<Grpc<Channel>, Error> {
        let channel = self
            .channel
            .get_or_try_init(|| plugin_socket::connect(&self.socket))
            .await?;
        Ok(Grpc::new(channel.clone()).max_decoding_message_size(MAX_RESPONSE))
    }
}

async fn ready(client: &mut Grpc<Channel>) -> Result<(), Status> {
    client
        .ready()
        .await
        .map_err(|error| Status::unavailable(error.to_string()))
}

fn parse(path: &str) -> PathAndQuery {
    path.parse().expect("a method's path consists of constants")
}
