//! Listener setup for the kubelet's HTTP server: binds the ports and loads or generates the serving certificate.

use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde_json::json;
use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::Error;
use crate::base::config::{Config, Handlers, go_duration};
use crate::loops::credentials;
use crate::server;
use crate::state::shared::Shared;

/// The validity of a self-signed serving certificate, in years.
const CERTIFICATE_YEARS: u64 = 1;
/// How long to wait for a port that is in use.
const BIND_TIMEOUT: Duration = Duration::from_secs(5);
/// The interval between attempts to bind.
const BIND_RETRY_INTERVAL: Duration = Duration::from_millis(100);
const BACKLOG: u32 = 1024;

/// The kubelet's listening sockets.
pub(super) struct Listeners {
    main: Option<TcpListener>,
    health: Option<TcpListener>,
}

/// Binds the ports, and writes a kernel-chosen port back to `config`.
pub(super) async fn open(config: &mut Config) -> Result<Listeners, Error> {
    // As in Go, `0.0.0.0` includes IPv6, but not for a node that has been given only an IPv4 address.
    let ips = &config.node_ips;
    let address = match config.address.is_unspecified()
        && (ips.is_empty() || ips.iter().any(IpAddr::is_ipv6))
    {
        true => Ipv6Addr::UNSPECIFIED.into(),
        false => config.address,
    };
    let main = if config.hardening.handlers == Handlers::NoServer {
        None
    } else {
        Some(bind(address, config.port).await?)
    };
    if let Some(Ok(address)) = main.as_ref().map(TcpListener::local_addr) {
        config.port = address.port();
    }
    let health = match config.healthz_port {
        0 => None,
        port => Some(bind(Ipv4Addr::LOCALHOST.into(), port).await?),
    };
    Ok(Listeners { main, health })
}

/// Binds a port, with retries: a terminating kubelet may still hold it.
async fn bind(address: IpAddr, port: u16) -> Result<TcpListener, Error> {
    let started_at = Instant::now();
    loop {
        match listen(address, port).await {
            Ok(listener) => return Ok(listener),
            Err(error)
                if error.kind() == io::ErrorKind::AddrInUse
                    && started_at.elapsed() < BIND_TIMEOUT =>
            {
                tokio::time::sleep(BIND_RETRY_INTERVAL).await;
            }
            Err(source) => {
                let socket_address = SocketAddr::new(address, port);
                return Err(Error::Listen {
                    place: socket_address,
                    source,
                });
            }
        }
    }
}

/// `::` stands for all addresses of the families that the host has.
async fn listen(address: IpAddr, port: u16) -> io::Result<TcpListener> {
    if address != Ipv6Addr::UNSPECIFIED {
        return TcpListener::bind((address, port)).await;
    }
    let dual_stack = TcpSocket::new_v6().and_then(|socket| {
        rustix::net::sockopt::set_ipv6_v6only(&socket, false)?;
        socket.set_reuseaddr(true)?;
        socket.bind((Ipv6Addr::UNSPECIFIED, port).into())?;
        socket.listen(BACKLOG)
    });
    match dual_stack {
        Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await
        }
        bound => bound,
    }
}

/// Serves until `stop`.
pub(super) async fn serve(
    shared: &Shared,
    listeners: Listeners,
    stop: CancellationToken,
) -> io::Result<()> {
    let Some(listener) = listeners.main else {
        if let Some(health) = listeners.health {
            server::health(health, stop).await;
        }
        return Ok(());
    };
    let config = &shared.config;
    let mut tls = match &config.certificate {
        Some((cert, key)) => tls::Settings {
            cert: cert.clone(),
            key: key.clone(),
            ..tls::Settings::default()
        },
        None => {
            let names = shared.machine.ips.iter().chain([&config.node_name]);
            let names: Vec<String> = names.cloned().collect();
            let directory = config.root_dir.join("pki");
            fs::create_dir_all(&directory)?;
            tls::self_signed::in_directory(&directory, &names, CERTIFICATE_YEARS)
                .map_err(io::Error::other)?
        }
    };
    let hardening = &config.hardening;
    tls.min = hardening.tls_min_version;
    tls.suites.clone_from(&hardening.tls_cipher_suites);
    let authorities = config.client_ca_file.as_ref();
    let authorities = authorities.map(fs::read_to_string).transpose()?;
    let own = server::Settings {
        node: config.node_name.clone(),
        listener,
        health: listeners.health,
        tls: tls.clone(),
        client_authorities: authorities.unwrap_or_default(),
        anonymous: config.anonymous,
        pod_logs: config.pod_logs_dir.clone(),
        system_logs: "/var/log".into(),
        root: config.root_dir.clone(),
        config: configz(config),
    };
    let (pods, runtime) = (shared.table.clone(), shared.cri.channel());
    let pods: Arc<dyn crate::base::pods::Pods> = pods;
    let client = shared.client.clone();
    let (publish, issued) = watch::channel(None);
    let options = server::Options {
        stream_idle_timeout: hardening.stream_idle_timeout,
        handlers: hardening.handlers,
        cgroups: config.cgroups_per_qos.then(|| config.clone()),
        capacity: config.tuning.capacity,
        hooks: Some(shared.hooks.clone()),
        issued: Some(issued),
    };
    let serving = server::serve(own, options, pods, runtime, client, stop);
    if !config.tuning.server_tls_bootstrap {
        return serving.await;
    }
    let cert_dir = config.cert_dir.clone();
    let cert_dir = std::path::absolute(cert_dir.unwrap_or_else(|| config.root_dir.join("pki")))?;
    tokio::select! {
        // A stored certificate is loaded before the first connection is accepted.
        biased;
        () = credentials::serving::rotate(shared, &cert_dir, tls, publish) => Ok(()),
        served = serving => served,
    }
}

/// The effective `KubeletConfiguration`, for `/configz`.
fn configz(config: &Config) -> serde_json::Value {
    let handlers = config.hardening.handlers;
    let stream_idle = config.hardening.stream_idle_timeout;
    let mut fields = json!({
        "kind": "KubeletConfiguration",
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "address": config.address,
        "port": config.port,
        "enableServer": handlers != Handlers::NoServer,
        "enableDebuggingHandlers": matches!(handlers, Handlers::All | Handlers::NoSystemLogs),
        "enableSystemLogHandler": handlers == Handlers::All,
        "healthzPort": config.healthz_port,
        "clusterDNS": config.cluster_dns,
        "clusterDomain": config.cluster_domain,
        "resolvConf": config.resolv_conf,
        "podLogsDir": config.pod_logs_dir,
        "maxPods": config.max_pods,
        "cgroupRoot": config.cgroup_root,
        "cgroupsPerQOS": config.cgroups_per_qos,
        "containerRuntimeEndpoint": config.runtime_endpoint,
        "registerNode": config.register_node,
        "nodeLeaseDurationSeconds": config.node_lease_duration.as_secs(),
        "nodeStatusUpdateFrequency": go_duration(config.node_status_update_frequency),
        "nodeStatusReportFrequency": go_duration(config.node_status_report_frequency),
        // Security scanners read the following ones.
        "authentication": {
            "anonymous": {"enabled": config.anonymous},
            "webhook": {"enabled": true},
            "x509": {"clientCAFile": config.client_ca_file.clone().unwrap_or_default()},
        },
        "authorization": {"mode": "Webhook"},
        "enableProfilingHandler": false,
        "healthzBindAddress": Ipv4Addr::LOCALHOST,
        "seccompDefault": config.seccomp_default,
        "streamingConnectionIdleTimeout": go_duration(stream_idle.unwrap_or_default()),
    });
    if let Some((cert, key)) = &config.certificate {
        (fields["tlsCertFile"], fields["tlsPrivateKeyFile"]) = (json!(cert), json!(key));
    }
    for (name, value) in config.tuning.fields().as_object().into_iter().flatten() {
        fields[name] = value.clone();
    }
    fields
}
