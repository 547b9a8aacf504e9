//! The flags of `pintle up` and `pintle join` that configure a server: its store, API server and controllers.

use std::net::IpAddr;
use std::time::Duration;

use crate::state::data_dir::membership::DEFAULT_STORE_PORT;
use crate::state::settings::floating::FloatingFlags;
use crate::state::settings::network::flags::NetworkFlags;
use crate::state::settings::role_args::ServerArgs;

const MIN_LIFETIME: Duration = Duration::from_secs(30);
/// That of the CAs.
const MAX_LIFETIME: Duration = Duration::from_secs(10 * 365 * 24 * 60 * 60);

/// The flags that configure this machine's server.
#[derive(clap::Args)]
pub(crate) struct ServerFlags {
    /// HTTPS port of the API server
    #[arg(long, default_value_t = 6443)]
    pub(crate) api_port: u16,
    /// Client port of the store (etcd API), on 127.0.0.1; with several servers also on the node IP
    #[arg(long, default_value_t = DEFAULT_STORE_PORT)]
    pub(crate) store_port: u16,
    /// Raft port of the store, opened once a second server joins [default: the store port plus one]
    #[arg(long)]
    pub(crate) peer_port: Option<u16>,
    /// IP address the API server listens on [default: all of the machine's, so that pods can reach it; 127.0.0.1 for a single server with --no-node]
    #[arg(long)]
    pub(crate) bind_address: Option<IpAddr>,
    /// Address of this server in the Endpoints of the Service `kubernetes`, at which pods reach it [default: the node IP]
    #[arg(long, value_name = "IP", value_parser = crate::host::ip_family::parse_external_address)]
    pub(crate) advertise_address: Option<IpAddr>,
    /// Run only the control plane (store, API server, controllers, scheduler); does not require root
    #[arg(long)]
    pub(crate) no_node: bool,
    /// Run only the store and the API, on loopback and without admission webhooks or policies, to delete an object that crashes the server; pods keep running
    #[arg(long, hide_short_help = true)]
    pub(crate) safe_mode: bool,
    #[command(flatten)]
    pub(crate) network: NetworkFlags,
    #[command(flatten)]
    pub(crate) floating: FloatingFlags,
    /// Further DNS names and IP addresses for the API server's certificate, such as a load balancer's; comma-separated or repeated
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = parse_san)]
    pub(crate) tls_san: Vec<String>,
    /// Lifetime of the certificates of servers, nodes and admin.kubeconfig, which are renewed after two thirds of it
    #[arg(long, default_value = "8760h", value_parser = parse_lifetime)]
    pub(crate) certificate_lifetime: Duration,
    /// Time without a heartbeat after which a node is marked unreachable
    #[arg(long, default_value = "40s", value_parser = gocompat::duration::parse_non_negative)]
    pub(crate) node_monitor_grace_period: Duration,
    /// Seconds before pods are evicted from an unreachable or NotReady node, unless they set their own toleration
    #[arg(long, default_value_t = 300)]
    pub(crate) default_toleration_seconds: i64,
    #[command(flatten)]
    pub(crate) addons: crate::state::settings::addons::AddonFlags,
    #[command(flatten)]
    pub(crate) snapshots: crate::operations::backup::ScheduleFlags,
    #[command(flatten)]
    pub(crate) volume_backups: crate::operations::volume_backup::policy::PolicyFlags,
    #[command(flatten)]
    pub(crate) roles: ServerArgs,
}

impl ServerFlags {
    /// The TCP ports that a server may open, at once or when a second one joins.
    pub(crate) fn ports(&self) -> Vec<u16> {
        let peer_port = self.peer_port.or(self.store_port.checked_add(1));
        [self.api_port, self.store_port]
            .into_iter()
            .chain(peer_port)
            .collect()
    }
}

/// An IP address, or a DNS name whose first label may be `*`.
fn parse_san(text: &str) -> Result<String, &'static str> {
    let text = text.trim().to_lowercase();
    let is_label = |label: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        (1..=63).contains(&label.len()) && label.bytes().all(is_allowed)
    };
    let name = text.strip_prefix("*.").unwrap_or(&text);
    let is_numeric = name
        .bytes()
        .all(|byte| byte.is_ascii_digit() || byte == b'.');
    match text.parse::<IpAddr>().is_ok() || (name.split('.').all(is_label) && !is_numeric) {
        true => Ok(text),
        false => Err("expected a DNS name or an IP address, without a scheme or a port"),
    }
}

/// Parses `--certificate-lifetime`.
fn parse_lifetime(text: &str) -> anyhow::Result<Duration> {
    let lifetime = gocompat::duration::parse_non_negative(text)?;
    let is_allowed = (MIN_LIFETIME..=MAX_LIFETIME).contains(&lifetime);
    anyhow::ensure!(
        is_allowed,
        "expected a duration from 30s to 87600h (ten years)"
    );
    Ok(lifetime)
}
