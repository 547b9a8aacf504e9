//! What an administrator finds on a node: its config file, kubeadm's paths, and commands.
//!
//! ```text
//! /var/lib/pintle-node/config.yaml
//! /var/lib/pintle-node/manifests   ◀─ /etc/kubernetes/manifests
//! /var/lib/pintle                  ◀─ /etc/kubernetes/{admin.conf,pki/*}, on a server
//! ```
//!
//! The links hide the host's files of those names, so a node never runs the host's static pods.

use std::os::unix::fs::symlink;
use std::path::Path;
use std::{fs, io};

use super::state::Node;

/// The flags of this node alone. Those of the cluster take precedence.
pub(crate) const CONFIG: &str = "/var/lib/pintle-node/config.yaml";
/// If this file exists, Pintle's next start joins the cluster with the token in it.
pub(crate) const TOKEN: &str = "/run/node/token";
const MANIFESTS: &str = "/var/lib/pintle-node/manifests";
const ADMIN_KUBECONFIG: &str = "/var/lib/pintle/admin.kubeconfig";
const PKI: &str = "/var/lib/pintle/pki";
/// Linked one by one, so that users can mount files of their own beside them.
const PKI_ENTRIES: [&str; 7] = [
    "apiserver-etcd-client.crt",
    "apiserver-etcd-client.key",
    "apiserver.crt",
    "apiserver.key",
    "ca.crt",
    "ca.key",
    "etcd",
];
/// The binary's other names. The host's `etcdutl` would write a directory that only etcd opens.
const COMMANDS: [&str; 4] = ["etcdctl", "etcdutl", "journalctl", "systemctl"];
const DEFAULT_CONFIG: &str = "\
# This node's flags of `pintle up` or `pintle join`. After a change, run `systemctl restart pintle`.
pod-manifest-path: /etc/kubernetes/manifests
";

/// Creates the lasting files that are missing. `node_dir/lib` is the node's `/var/lib`.
pub(crate) fn create(node_dir: &Path) -> io::Result<()> {
    let below = |path: &str| node_dir.join(path.trim_start_matches("/var/"));
    fs::create_dir_all(below(MANIFESTS))?;
    if below(CONFIG).exists() {
        return Ok(());
    }
    osutil::fs::write_private(&below(CONFIG), DEFAULT_CONFIG.as_bytes())
}

/// Adds kubeadm's paths to the node's own layer of `/etc`.
pub(crate) fn link_etc(etc: &Path, node: &Node) -> io::Result<()> {
    let directory = etc.join("kubernetes");
    let pki = directory.join("pki");
    fs::create_dir_all(&pki)?;
    link(MANIFESTS, &directory.join("manifests"))?;
    if node.is_server {
        link(ADMIN_KUBECONFIG, &directory.join("admin.conf"))?;
        for name in PKI_ENTRIES {
            link(&format!("{PKI}/{name}"), &pki.join(name))?;
        }
    }
    Ok(())
}

/// Adds the commands to the directory that has `pintle`.
pub(crate) fn link_commands(directory: &Path) -> io::Result<()> {
    let mut names = COMMANDS.iter();
    names.try_for_each(|name| link("pintle", &directory.join(name)))
}

/// Keeps what the user has put at `path`.
fn link(target: &str, path: &Path) -> io::Result<()> {
    match symlink(target, path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        linked => linked,
    }
}
