//! The applications' images: each is busybox and a layer with the real program.

use std::collections::HashMap;
use std::sync::Mutex;

use serde_json::json;

use super::programs::Programs;
use crate::images::{Image, Layer, Manifest, Reference, stand_ins};

/// The registry that the manifests name.
const REGISTRY: &str = "apps.test";

/// Builds each image at its first pull, so that only the selected applications' programs are needed.
pub(super) struct Images {
    programs: Programs,
    built: Mutex<HashMap<String, Image>>,
}

impl Images {
    pub(super) fn new(programs: Programs) -> Self {
        let built = Mutex::default();
        Self { programs, built }
    }

    pub(super) fn resolve(&self, reference: &Reference<'_>) -> anyhow::Result<Option<Manifest>> {
        let name = reference.repository;
        let (Some(REGISTRY), Some(layer)) = (reference.registry, self.layer(name)) else {
            return Ok(None);
        };
        let mut built = self.built.lock().expect("no holder of the lock panics");
        if !built.contains_key(name) {
            let config = match name {
                // Its solver pods have no command, and `runAsNonRoot`.
                "cert-manager" => json!({"Entrypoint": [name], "User": "1000"}),
                _ => json!({}),
            };
            let image = Image::new(&[&stand_ins::base()?, &layer.build()?], config);
            built.insert(name.to_owned(), image);
        }
        Ok(built.get(name).map(Image::manifest))
    }

    fn layer(&self, image: &str) -> Option<Layer> {
        Some(match image {
            "busybox" => Layer::default(),
            "cert-manager" | "coredns" | "prometheus" => self.add(Layer::default(), image),
            "argocd" => self.add(git(), image),
            "flannel" => self.flannel(),
            "git" => git(),
            "pebble" => debian(&["/usr/bin/pebble", "/usr/bin/openssl"]),
            "redis" => debian(&["/usr/bin/redis-server"]),
            "rsyslog" => rsyslog(),
            // It needs the dynamic linker, which ldd does not list for it. `true` brings that along.
            "traefik" => self.add(debian(&["/usr/bin/true"]), image),
            _ => return None,
        })
    }

    fn flannel(&self) -> Layer {
        let mut layer = self.add(iptables(), "flanneld");
        for name in ["bridge", "host-local", "loopback", "portmap"] {
            layer = layer.program(
                &format!("plugins/{name}"),
                0o755,
                format!("/usr/lib/cni/{name}"),
            );
        }
        layer.program("plugins/flannel", 0o755, self.programs.path("flannel"))
    }

    fn add(&self, layer: Layer, program: &str) -> Layer {
        layer.program(
            &format!("usr/bin/{program}"),
            0o755,
            self.programs.path(program),
        )
    }
}

fn git() -> Layer {
    debian(&["/usr/bin/git", "/usr/lib/git-core/git-daemon"])
}

/// The nftables variant, and `nft`, with which Flannel removes the rules of its other mode.
fn iptables() -> Layer {
    let extensions = [
        "libxt_MASQUERADE",
        "libxt_comment",
        "libxt_mark",
        "libxt_standard",
    ];
    let mut layer = plugins("xtables", &extensions);
    for path in ["/usr/sbin/nft", "/usr/sbin/xtables-nft-multi"] {
        layer = layer.program(path, 0o755, path);
    }
    for name in ["iptables", "iptables-restore", "ip6tables"] {
        layer = layer.symlink(&format!("usr/sbin/{name}"), "xtables-nft-multi");
    }
    layer
}

fn rsyslog() -> Layer {
    let modules = [
        "imfile",
        "imtcp",
        "lmnet",
        "lmnetstrms",
        "lmnsd_ptcp",
        "lmtcpclt",
        "lmtcpsrv",
    ];
    plugins("rsyslog", &modules).program("usr/sbin/rsyslogd", 0o755, "/usr/sbin/rsyslogd")
}

/// Shared objects that a program loads at run time from its own directory.
fn plugins(directory: &str, names: &[&str]) -> Layer {
    let directory = format!("/usr/lib/{}-linux-gnu/{directory}", std::env::consts::ARCH);
    let paths: Vec<_> = names
        .iter()
        .map(|name| format!("{directory}/{name}.so"))
        .collect();
    debian(&paths)
}

/// Programs of this machine, at the same paths.
fn debian(paths: &[impl AsRef<str>]) -> Layer {
    let add = |layer: Layer, path: &str| layer.program(path, 0o755, path);
    paths.iter().map(AsRef::as_ref).fold(Layer::default(), add)
}
