//! What an administrator finds on a node: its config file, kubeadm's paths, and commands.
//!
//! ```text
//! /var/lib/pintle-node/config.yaml
//! /var/lib/pintle-node/manifests   ◀─ /etc/kubernetes/manifests
//! /var/lib/pintle                  ◀─ /etc/kubernetes/{admin.conf,pki/*}, on a server
//! ```
//!
//! The links hide the host's files of those names, such as its static pods, unless the cluster's flags name them.

#[cfg(test)]
mod tests;

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

use super::state::Node;

/// The flags of this node alone. Those of the cluster take precedence.
pub(crate) const CONFIG: &str = "/var/lib/pintle-node/config.yaml";
/// If this file exists, Pintle's next start joins the cluster with the token in it.
pub(crate) const TOKEN: &str = "/run/node/token";
const KUBERNETES: &str = "/etc/kubernetes";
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
const CONFIG_HEADER: &str = "\
# This node's flags of `pintle up` or `pintle join`. After a change, run `systemctl restart pintle`.
";
const MANIFESTS_SETTING: &str = "pod-manifest-path: /etc/kubernetes/manifests\n";

/// Creates the lasting files that are missing. `node_dir/lib` is the node's `/var/lib`.
pub(crate) fn create(node_dir: &Path, has_own_manifests: bool) -> io::Result<()> {
    let below = |path: &str| node_dir.join(path.trim_start_matches("/var/"));
    let config = below(CONFIG);
    let manifests = below(MANIFESTS);
    // A symlink that the node has made means something else on the host.
    if osutil::fs::parent(&config).is_symlink() {
        return Ok(());
    }
    if !manifests.is_symlink() {
        fs::create_dir_all(manifests)?;
    }
    if config.symlink_metadata().is_ok() {
        return Ok(());
    }
    let mut text = CONFIG_HEADER.to_owned();
    if has_own_manifests {
        text.push_str(MANIFESTS_SETTING);
    }
    osutil::fs::write_private(&config, text.as_bytes())
}

/// Adds kubeadm's paths to the node's own layer of `/etc`, while the host's `/etc` is in view. It leaves out those that
/// would hide a file of the host that the cluster's flags have `named`.
pub(crate) fn link_etc(etc: &Path, node: &Node, named: &[PathBuf]) -> io::Result<()> {
    link_over(Path::new(KUBERNETES), etc, node.is_server, named)
}

fn link_over(of_host: &Path, etc: &Path, is_server: bool, named: &[PathBuf]) -> io::Result<()> {
    let is_named = |path: &Path| named.iter().any(|it| it.starts_with(path));
    // An overlay merges a directory with the host's directory, but not with the host's symlink to one.
    let is_named_link = |path: &Path| path.is_symlink() && is_named(path);
    if is_named_link(of_host) {
        return Ok(());
    }
    let add = |target: &str, name: &str| -> io::Result<()> {
        let hidden = of_host.join(name);
        if (hidden.exists() && is_named(&hidden)) || is_named_link(osutil::fs::parent(&hidden)) {
            return Ok(());
        }
        link(target, &etc.join("kubernetes").join(name))
    };
    fs::create_dir_all(etc.join("kubernetes"))?;
    if !is_named_link(&of_host.join("pki")) {
        fs::create_dir_all(etc.join("kubernetes/pki"))?;
    }
    add(MANIFESTS, "manifests")?;
    if is_server {
        add(ADMIN_KUBECONFIG, "admin.conf")?;
        for name in PKI_ENTRIES {
            add(&format!("{PKI}/{name}"), &format!("pki/{name}"))?;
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
