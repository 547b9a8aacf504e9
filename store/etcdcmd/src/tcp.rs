//! The etcd gateway (`etcd gateway start`): a TCP proxy that forwards connections to members.
//!
//! Each connection goes to one member, round-robin or by the weights of SRV records. An unreachable member is skipped
//! until it is reachable again, which is checked every `--retry-delay`. A live migration can replace the members.

mod migration;
mod remotes;
mod route;
mod socket;

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use dial::srv::Server;
use gocompat::net::split_host_port;
use store::logging::Json;
use tokio::io::copy_bidirectional;
use tokio::net::TcpStream;
use tokio::time::interval;

use self::migration::Control;
use self::remotes::Remotes;
use self::route::Route;
use self::socket::{accept, bind, dial, server};
use crate::discovered;
use crate::error::StartError;
use crate::flags::{Members, duration, path};

/// The delay used when `--retry-delay` is zero, as in etcd.
const RETRY_DELAY: Duration = Duration::from_secs(5 * 60);

/// Command-line flags of the gateway.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Flags {
    /// Address (`host:port`) on which the gateway accepts connections
    #[arg(long, global = true, default_value = "127.0.0.1:23790")]
    listen_addr: String,
    #[command(flatten)]
    members: Members,
    /// CA certificates (PEM) that must have signed the certificates of members found by --discovery-srv
    #[arg(long, global = true, value_parser = path, default_value = "", hide_default_value = true)]
    trusted_ca_file: PathBuf,
    /// How long an unreachable member is left out before it is tried again
    #[arg(long, global = true, value_parser = duration, default_value = "1m")]
    retry_delay: Duration,
    #[command(flatten)]
    migration: migration::MigrationFlags,
}

/// Forwards connections until the process ends.
///
/// # Errors
/// The flags conflict, or the address cannot be bound.
pub(crate) async fn start(flags: Flags) -> Result<(), StartError> {
    let control = Control::open(&flags.migration).await?;
    let mut servers = control.as_ref().map(Control::servers).unwrap_or_default();
    if servers.is_empty() {
        servers = discovered::members(&flags.members, &flags.trusted_ca_file).await?;
    }
    if servers.is_empty() {
        let given = flags.members.endpoints.iter();
        servers = given
            .map(|endpoint| server(endpoint))
            .collect::<Result<_, _>>()?;
    }
    let listened = listen_address(&flags.listen_addr, &servers).await?;
    if servers.is_empty() {
        return Err(StartError::Invalid("no endpoints found".to_owned()));
    }
    let listener = bind(listened).await?;
    // Fails harmlessly without systemd.
    let _ = osutil::systemd::notify_ready();
    let remotes = Remotes::new(servers);
    tracing::info!(endpoints = ?Json(&remotes.addresses()), "ready to proxy client requests");
    let delay = match flags.retry_delay {
        Duration::ZERO => RETRY_DELAY,
        delay => delay,
    };
    let route = Arc::new(Route::new(remotes));
    if let Some(control) = control {
        control.start(Arc::clone(&route)).await;
    }
    tokio::spawn(monitor(Arc::clone(&route), delay));
    loop {
        let client = accept(&listener).await;
        let route = Arc::clone(&route);
        tokio::spawn(async move { route.admit(|remotes| proxy(client, remotes, delay)).await });
    }
}

/// Resolves the listen address, and rejects it if an endpoint points back at it.
async fn listen_address(listen: &str, servers: &[Server]) -> Result<SocketAddr, StartError> {
    let malformed = || StartError::ListenAddress(listen.to_owned());
    let (host, port) = split_host_port(listen).ok_or_else(malformed)?;
    let no_host = || StartError::ListenHost(host.to_owned());
    // As in Go, an empty host means all addresses.
    let lookup_host = if host.is_empty() { "0.0.0.0" } else { host };
    let port: u16 = port.parse().map_err(|_| malformed())?;
    let found = tokio::net::lookup_host((lookup_host, port))
        .await
        .map_err(|_| no_host())?;
    let own: Vec<SocketAddr> = found.collect();
    for server in servers {
        let found = tokio::net::lookup_host((server.host.as_str(), server.port)).await;
        let found: Vec<IpAddr> = found
            .map_err(|_| StartError::EndpointHost(server.host.clone()))?
            .map(|address| address.ip())
            .collect();
        if server.port != port {
            continue;
        }
        if let Some(itself) = found
            .iter()
            .find(|ip| own.iter().any(|own| own.ip() == **ip))
        {
            let Server { host, port, .. } = server;
            return Err(StartError::Invalid(format!(
                "SRV or endpoint ({host}:{port}->{itself}:{port}) should not resolve to the gateway listen addr ({listen})"
            )));
        }
    }
    let chosen = own.iter().find(|address| address.is_ipv4());
    let chosen = chosen.or(own.first()).copied();
    chosen.ok_or_else(no_host)
}

/// Forwards one connection to the first member that accepts it.
async fn proxy(mut client: TcpStream, remotes: Arc<Remotes>, delay: Duration) {
    while let Some(remote) = remotes.pick() {
        match dial(remote.address()).await {
            Ok(mut member) => {
                let _ = client.set_nodelay(true);
                // Either side may disconnect at any time.
                let _ = copy_bidirectional(&mut client, &mut member).await;
                return;
            }
            Err(error) => {
                remote.set_active(false);
                tracing::warn!(
                    address = remote.address(),
                    interval = ?delay,
                    %error,
                    "deactivated endpoint"
                );
            }
        }
    }
}

/// Periodically retries the deactivated members.
async fn monitor(route: Arc<Route>, delay: Duration) {
    let mut ticks = interval(delay);
    // The first tick comes at once.
    ticks.tick().await;
    loop {
        ticks.tick().await;
        for remote in route.remotes().inactive() {
            tokio::spawn(async move {
                match dial(remote.address()).await {
                    Ok(_) => {
                        remote.set_active(true);
                        tracing::info!(address = remote.address(), "activated");
                    }
                    Err(error) => tracing::warn!(
                        address = remote.address(),
                        interval = ?delay,
                        %error,
                        "failed to activate endpoint (stay inactive for another interval)"
                    ),
                }
            });
        }
    }
}
