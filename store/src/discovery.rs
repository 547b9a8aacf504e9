//! Cluster discovery: finds the initial members when `--initial-cluster` does not list them.
//!
//! ```text
//! --discovery-endpoints, --discovery-token ─▶ service ─ registry ─┐
//! --discovery-srv ──────────────────────────▶ dns ────────────────┴─▶ what --initial-cluster would be
//! ```

mod dns;
mod registry;
mod service;

use crate::cluster::{Initial, InitialError};
use crate::config::{Config, Discovery};

/// A discovery error.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The discovery service's data is missing or invalid.
    #[error("failed to join discovery cluster ({0})")]
    Service(service::Failed),
    /// A host has no address.
    #[error("lookup {address}: {}", dial::os_error(.cause))]
    Lookup {
        /// The host with its port.
        address: String,
        /// The resolver's error.
        cause: std::io::Error,
    },
    /// No SRV record can be used.
    #[error("{0}")]
    Dns(String),
    /// The SRV records do not include this member.
    #[error("cannot find local etcd member {0:?} in SRV records")]
    NotNamed(String),
    /// This member's flags are inconsistent.
    #[error("{0}")]
    Own(#[from] InitialError),
}

/// Runs discovery if the flags configure it, and writes the members into the configuration. Waits until all have
/// registered.
///
/// # Errors
/// See [`Error`].
pub(crate) async fn find(config: &mut Config) -> Result<(), Error> {
    let Some(found) = config.discovery.clone() else {
        return Ok(());
    };
    let urls = config.initial_advertise_peer_urls.iter();
    let own: Vec<String> = urls.map(|url| format!("{}={url}", config.name)).collect();
    let own = own.join(",");
    config.initial_cluster = match found {
        Discovery::Service(settings) => {
            tracing::info!("Bootstrapping cluster using v3 discovery.");
            let advertised = &config.initial_advertise_peer_urls;
            let initial = Initial::new(&config.name, &own, &settings.token, advertised)?;
            let token = settings.token.clone();
            let joined = service::join(&settings, initial.member_id, &own).await;
            config.initial_cluster_token = token;
            joined.map_err(Error::Service)?
        }
        Discovery::Dns { domain, suffix } => {
            let advertised = &config.initial_advertise_peer_urls;
            let named = dns::members(&config.name, &domain, &suffix, advertised).await?;
            for node in &named {
                tracing::info!(node, "got bootstrap from DNS for etcd-server");
            }
            let prefix = format!("{}=", config.name);
            if !named.iter().any(|node| node.starts_with(&prefix)) {
                return Err(Error::NotNamed(config.name.clone()));
            }
            named.join(",")
        }
    };
    Ok(())
}
