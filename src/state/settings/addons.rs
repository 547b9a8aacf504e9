//! The built-in add-ons: which are enabled, and where their parts run.

pub(crate) mod replaced;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use clap::ValueEnum;

/// Marks a cluster whose add-ons are enabled by default. Those of release 565fbf1 and imported ones lack it.
const MARKER: &str = "pki/addons";
/// Its content. Without the second line, 0.1.3 gives sparse images after a rollback.
const MARKER_TEXT: &str = "enabled by default\nlocal volumes are directories by default\n";

/// A feature that a third-party program can replace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Addon {
    Dns,
    GatewayApi,
    Ingress,
    KubeProxy,
    LoadBalancer,
    LocalStorage,
    NetworkPolicy,
    PodNetwork,
}

impl Addon {
    /// Whether a cluster does not work without it or a replacement. These are on by default in every cluster.
    pub(crate) fn is_essential(self) -> bool {
        matches!(self, Self::Dns | Self::KubeProxy | Self::PodNetwork)
    }

    pub(crate) fn name(self) -> String {
        let value = self.to_possible_value();
        value.map(|it| it.get_name().to_owned()).unwrap_or_default()
    }
}

/// The flags that configure the add-ons.
#[derive(clap::Args)]
pub(crate) struct AddonFlags {
    /// Built-in add-ons to turn off; comma-separated or repeated, and the same on all servers
    #[arg(long, value_name = "ADDON", value_delimiter = ',')]
    disable: Vec<Addon>,
    /// Built-in add-ons to turn on in a cluster that was imported, or created by a release without them
    #[arg(long, value_name = "ADDON", value_delimiter = ',')]
    enable: Vec<Addon>,
    /// Directory of manifests to apply at start and when they change [default: manifests in the data directory, if it exists]
    #[arg(long, value_name = "DIR")]
    manifests_dir: Option<PathBuf>,
}

/// The add-ons that a server runs.
#[derive(Clone)]
pub(crate) struct Enabled {
    addons: BTreeSet<Addon>,
    /// Whether the built-in classes may be the default ones. Otherwise objects without a class would change meaning.
    pub(crate) has_defaults: bool,
}

impl Enabled {
    pub(crate) fn has(&self, addon: Addon) -> bool {
        self.addons.contains(&addon)
    }
}

impl AddonFlags {
    pub(crate) fn check(&self) -> anyhow::Result<()> {
        if let Some(addon) = self.enable.iter().find(|it| self.disable.contains(it)) {
            bail!("{} is in both --enable and --disable", addon.name());
        }
        check_directory("--manifests-dir", self.manifests_dir.as_deref())
    }

    pub(crate) fn enabled(&self, data_dir: &Path) -> Enabled {
        let has_defaults = data_dir.join(MARKER).exists();
        let is_on = |it: &Addon| {
            self.choice(*it)
                .unwrap_or(self.is_default(*it, has_defaults))
        };
        let addons = Addon::value_variants()
            .iter()
            .copied()
            .filter(is_on)
            .collect();
        Enabled {
            addons,
            has_defaults,
        }
    }

    /// Whether the flags turn an add-on on or off, if they name it.
    pub(crate) fn choice(&self, addon: Addon) -> Option<bool> {
        let is_enabled = self.enable.contains(&addon);
        (is_enabled || self.disable.contains(&addon)).then_some(is_enabled)
    }

    /// Whether an add-on runs unless a flag names it. The built-in network enforces policies in every cluster, since
    /// nothing else would.
    pub(crate) fn is_default(&self, addon: Addon, has_defaults: bool) -> bool {
        let guards_own_network =
            addon == Addon::NetworkPolicy && !self.disable.contains(&Addon::PodNetwork);
        has_defaults || addon.is_essential() || guards_own_network
    }

    /// Whether a start runs an add-on, also the first one of a cluster.
    pub(crate) fn will_enable(&self, addon: Addon, data_dir: &Path) -> bool {
        if crate::state::data_dir::is_new_cluster(data_dir) {
            return !self.disable.contains(&addon);
        }
        self.enabled(data_dir).has(addon)
    }

    pub(crate) fn replaced(&self) -> replaced::Replaced {
        self.disable.iter().copied().collect()
    }

    pub(crate) fn manifests(&self, data_dir: &Path) -> Option<PathBuf> {
        directory(self.manifests_dir.as_deref(), data_dir.join("manifests"))
    }
}

/// The directory of a flag, or the default one if the user has created it.
pub(crate) fn directory(flag: Option<&Path>, default: PathBuf) -> Option<PathBuf> {
    flag.map(Path::to_owned)
        .or(default.is_dir().then_some(default))
}

pub(crate) fn check_directory(flag: &str, path: Option<&Path>) -> anyhow::Result<()> {
    match path.filter(|it| !it.is_dir()) {
        Some(path) => bail!("{flag} {} is not a directory", path.display()),
        None => Ok(()),
    }
}

/// Whether releases up to 0.1.3 gave this cluster's classes without a `type` sparse images.
pub(crate) fn gave_sparse_images(data_dir: &Path) -> bool {
    !std::fs::read_to_string(data_dir.join(MARKER)).is_ok_and(|it| it == MARKER_TEXT)
}

/// Enables the add-ons by default if the cluster is new.
pub(crate) fn settle(data_dir: &Path) -> anyhow::Result<()> {
    if !crate::state::data_dir::is_new_cluster(data_dir) {
        return Ok(());
    }
    let path = data_dir.join(MARKER);
    osutil::fs::create_private_dir(osutil::fs::parent(&path))
        .and_then(|()| osutil::fs::write_private(&path, MARKER_TEXT.as_bytes()))
        .with_context(|| format!("failed to write {}", path.display()))
}
