//! `pintle import`: makes a data directory from the etcd data and the PKI of a kubeadm cluster. The source is only read.
//!
//! ```text
//! etcd snapshot ─▶ contents ─▶ settings ◀─ flags, kubeadm's manifests
//!      │                          │
//!      │           PKI ─▶ the cluster's files
//!      ▼                          ▼
//!      └──────────▶ install, as a snapshot is restored
//! ```

mod contents;
mod files;
mod protections;
mod settings;

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use apiserver::storage::{Route, route};
use store::snapshot::{self, DIGEST_BYTES, Digest};

use crate::host::progress::{Progress, warn};
use crate::operations::backup::install::Installer;
use crate::operations::backup::save::download;
use crate::state::cluster_record::up_command;
use contents::Contents;
use protections::Recording;
use settings::{Overrides, Settings};

/// The flags of `pintle import`.
#[derive(clap::Args)]
pub(crate) struct Import {
    /// File from `etcdctl snapshot save`, or member/snap/db of a stopped etcd
    #[arg(long, value_name = "FILE", required_unless_present = "etcd_endpoint")]
    snapshot: Option<PathBuf>,
    /// Client URL of a running etcd member to take the snapshot from, such as `https://127.0.0.1:2379`
    #[arg(long, value_name = "URL", conflicts_with = "snapshot")]
    etcd_endpoint: Option<String>,
    /// CA file for --etcd-endpoint [default: etcd/ca.crt in --pki-dir]
    #[arg(long, value_name = "FILE", conflicts_with = "snapshot")]
    etcd_cacert: Option<PathBuf>,
    /// Client certificate for --etcd-endpoint [default: apiserver-etcd-client.crt in --pki-dir]
    #[arg(long, value_name = "FILE", conflicts_with = "snapshot")]
    etcd_cert: Option<PathBuf>,
    /// Client key for --etcd-endpoint [default: apiserver-etcd-client.key in --pki-dir]
    #[arg(long, value_name = "FILE", conflicts_with = "snapshot")]
    etcd_key: Option<PathBuf>,
    /// The cluster's certificates and keys, in kubeadm's layout
    #[arg(long, value_name = "DIR", default_value = "/etc/kubernetes/pki")]
    pki_dir: PathBuf,
    #[command(flatten)]
    overrides: Overrides,
    /// Leave out kubeadm's CoreDNS and kube-proxy; for a cluster whose nodes will all run Pintle, which has its own
    #[arg(long)]
    replace_addons: bool,
    /// Data directory to create
    #[arg(long, default_value = "pintle-data")]
    data_dir: PathBuf,
    /// Import even if the data directory holds a cluster, which is set aside
    #[arg(long)]
    force: bool,
}

impl Import {
    /// Runs the command and reports on `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let mut files = files::keys(&self.pki_dir)?;
        let same = |dir: &Path| dir.canonicalize().ok() == self.pki_dir.canonicalize().ok();
        ensure!(
            !same(&self.data_dir.join("pki")),
            "--pki-dir is the data directory's own `pki`: choose another --data-dir"
        );
        let installer = Installer::begin(&self.data_dir)?;
        ensure!(
            self.force || !installer.has_cluster()?,
            "{} holds a cluster already: choose another --data-dir, or pass --force to replace it",
            self.data_dir.display()
        );
        let progress = Progress::shown();
        let database = self.database(&installer.scratch(), &progress)?;
        let contents = Contents::read(&database)?;
        files::check_ca(&files, &contents, &self.pki_dir)?;
        let mut settings = Settings::find(&self.overrides, &self.pki_dir, &contents)?;
        files::add_settings(&mut files, &mut settings, &contents, &self.pki_dir)?;
        files::add_store_ca(&mut files, &installer.scratch())?;
        let mut omitted = contents.control_plane_pods();
        let addons = contents.addons();
        if self.replace_addons {
            omitted.extend(&addons);
        }
        progress.step("restoring the store");
        let edit = Recording::new(&contents, settings.protections.clone(), &omitted)?;
        let replaced = installer.install(&database, files.into_iter().collect(), &edit)?;
        drop(progress);

        settings.warnings.iter().for_each(|text| warn(text));
        writeln!(out, "imported {} keys", contents.count() - omitted.len())?;
        settings.print(out)?;
        if !addons.is_empty() {
            let fate = match self.replace_addons {
                true => "left out",
                false => "kept, for the nodes that still run kubeadm's kubelet",
            };
            writeln!(out, "CoreDNS and kube-proxy: {fate}")?;
        }
        if let Some(path) = replaced {
            writeln!(out, "the replaced data is in {}", path.display())?;
        }
        Ok(writeln!(
            out,
            "\nStop the old control plane, whose later writes are not imported. Then run `{}`.",
            up_command(&settings.arguments, &self.data_dir)
        )?)
    }

    /// Opens and verifies the snapshot, after fetching it from a running etcd.
    fn database(&self, scratch: &Path, progress: &Progress) -> anyhow::Result<snapshot::Import> {
        let path = self
            .snapshot
            .clone()
            .unwrap_or_else(|| scratch.join("etcd.db"));
        if let Some(url) = &self.etcd_endpoint {
            let fetch = async { download(self.etcd(url)?, &path, progress).await };
            crate::operations::admin::block_on(fetch).with_context(|| format!("etcd at {url}"))?;
        }
        progress.step("verifying");
        let size = path
            .metadata()
            .with_context(|| format!("failed to read {}", path.display()))?
            .len();
        // Only a snapshot that etcd has sent ends in a checksum.
        let digest = match size % 512 == DIGEST_BYTES as u64 {
            true => Digest::Required,
            false => Digest::Ignored,
        };
        let damaged = || format!("{} is damaged, or not an etcd snapshot", path.display());
        ensure!(
            digest == Digest::Required || size.is_multiple_of(512),
            damaged()
        );
        snapshot::Import::open(&path, digest).with_context(damaged)
    }

    fn etcd(&self, url: &str) -> anyhow::Result<Route> {
        let file = |flag: &Option<PathBuf>, name: &str| {
            flag.clone().unwrap_or_else(|| self.pki_dir.join(name))
        };
        let settings = tls::Settings {
            cert: file(&self.etcd_cert, "apiserver-etcd-client.crt"),
            key: file(&self.etcd_key, "apiserver-etcd-client.key"),
            trusted_ca: file(&self.etcd_cacert, "etcd/ca.crt"),
            ..tls::Settings::default()
        };
        let tls =
            (!url.starts_with("http://")).then(|| tls::Client::new(&settings, tls::Trust::Checked));
        let tls = tls
            .transpose()
            .context("failed to load the client certificate")?;
        Ok(route::to_servers(&[url.to_owned()], tls)?)
    }
}
