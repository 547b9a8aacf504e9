//! Finds out, without changing anything, whether a member would start as a service.

use std::fs::File;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

use gocompat::net::split_host_port;
use store::cluster::Initial;
use store::config::{ClusterState, Config, JOURNAL, Security, Url};
use store::datadir;

use crate::service::error::Error;

/// Checks the settings, and the files that they name.
pub(crate) fn config(config: &Config) -> Result<(), Error> {
    if config.force_new_cluster {
        return Err(Error::Flag {
            flag: "force-new-cluster",
            reason: "every restart would remove the other members; run it once in a terminal",
        });
    }
    let inputs = inputs(config);
    let mut paths = outputs(config).into_iter().chain(inputs.clone());
    if let Some(path) = paths.find(|path| path.is_relative()) {
        return Err(Error::Relative(path));
    }
    for path in &inputs {
        File::open(path).map_err(Error::read(path))?;
    }
    certificate(client_urls(config), &config.client_security)?;
    certificate(config.listen_peer_urls.iter(), &config.peer_security)?;
    datadir::check(&config.data_dir, config.wal_dir.as_deref())?;
    if config.discovery.is_none() && datadir::wal_of(&config.data_dir).is_none() {
        Initial::of(config)?;
    }
    Ok(())
}

/// Checks that settings for a new cluster do not restart the sole member of the `installed` ones.
pub(crate) fn change(installed: &Config, planned: &Config) -> Result<(), Error> {
    let founders = |config| Initial::of(config).map(|initial| initial.members.len());
    let grows = matches!((founders(installed), founders(planned)), (Ok(1), Ok(2..)));
    if grows
        && planned.initial_cluster_state == ClusterState::New
        && planned.data_dir == installed.data_dir
        && datadir::wal_of(&planned.data_dir).is_some()
    {
        return Err(Error::Founded(planned.data_dir.clone()));
    }
    Ok(())
}

/// Checks that the member needs none of the `reserved` ports.
pub(crate) fn ports(config: &Config, reserved: &[u16]) -> Result<(), Error> {
    match tcp_urls(config).find(|(_, port)| reserved.contains(port)) {
        Some((url, _)) => Err(Error::Reserved(url.to_string())),
        None => Ok(()),
    }
}

/// Checks that the member's addresses are free now.
pub(crate) fn addresses(config: &Config) -> Result<(), Error> {
    for (url, port) in tcp_urls(config) {
        let host = match url.host() {
            "" => "0.0.0.0",
            // The name would also match a free ::1.
            "localhost" => "127.0.0.1",
            host => host,
        };
        let url = url.to_string();
        TcpListener::bind((host, port)).map_err(|cause| Error::Listen { url, cause })?;
    }
    Ok(())
}

/// Whether an item of `--log-outputs` is a path.
pub(crate) fn is_log_file(output: &str) -> bool {
    !["", "default", "stderr", "stdout", JOURNAL].contains(&output)
}

/// The name and path in an option of `--auth-token`, if it has a path.
pub(crate) fn key_file(option: &str) -> Option<(&str, &str)> {
    let (name, path) = option.split_once('=')?;
    (name.ends_with("-key") && !path.is_empty()).then_some((name, path))
}

/// The files that the member reads.
fn inputs(config: &Config) -> Vec<PathBuf> {
    let keys = config.auth_token.split(',').filter_map(key_file);
    let mut paths = Vec::from_iter(keys.map(|(_, path)| PathBuf::from(path)));
    for Security { tls, .. } in [&config.client_security, &config.peer_security] {
        paths.extend([&tls.cert, &tls.key, &tls.trusted_ca, &tls.crl].map(PathBuf::clone));
        paths.extend([&tls.client_cert, &tls.client_key].map(PathBuf::clone));
    }
    paths.retain(|path| path != Path::new(""));
    paths
}

/// The directories, logs and sockets that the member creates.
fn outputs(config: &Config) -> Vec<PathBuf> {
    let mut paths = vec![config.data_dir.clone()];
    paths.extend(config.wal_dir.iter().chain(&config.archive_dir).cloned());
    let logs = config.log.outputs.iter().filter(|it| is_log_file(it));
    paths.extend(logs.map(PathBuf::from));
    let sockets = urls(config).filter(|url| url.is_unix());
    paths.extend(sockets.map(|url| url.address().into()));
    paths
}

fn certificate<'a>(
    mut urls: impl Iterator<Item = &'a Url>,
    security: &Security,
) -> Result<(), Error> {
    let Some(url) = urls.find(|url| url.is_tls()) else {
        return Ok(());
    };
    if !security.tls.is_empty() {
        tls::Server::new(&security.tls)?;
    } else if !security.is_automatic {
        return Err(Error::NoCertificate(url.to_string()));
    }
    Ok(())
}

fn tcp_urls(config: &Config) -> impl Iterator<Item = (&Url, u16)> {
    let tcp = urls(config).filter(|url| !url.is_unix());
    tcp.filter_map(|url| Some((url, split_host_port(&url.authority)?.1.parse().ok()?)))
}

fn urls(config: &Config) -> impl Iterator<Item = &Url> {
    client_urls(config).chain(&config.listen_peer_urls)
}

fn client_urls(config: &Config) -> impl Iterator<Item = &Url> {
    let urls = config.listen_client_urls.iter();
    urls.chain(&config.listen_client_http_urls)
        .chain(&config.listen_metrics_urls)
}
