//! Pintle and its host: other clusters, the user's files, firewalls, a changing address, an awkward machine, and an upgrade.
//!
//! The scripts start and stop Pintle themselves, with the helper `host/host.sh`.

mod own_addresses;
mod released_dual_stack;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use harness::{netns, script};

use crate::up::IMAGE;

/// Runs a script on a machine of its own, and takes down every data directory that it has used.
fn run(text: &str) {
    if !netns::isolate().unwrap() {
        return;
    }
    netns::machine().unwrap();
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    harness::image::write(dir, IMAGE).unwrap();
    let helper = dir.join("host");
    fs::write(&helper, include_str!("host/host.sh")).unwrap();
    fs::set_permissions(&helper, fs::Permissions::from_mode(0o755)).unwrap();
    let kubectl = harness::peers::kubectl().unwrap();
    let (home, tools) = (dir.display(), kubectl.parent().unwrap().display());
    let path = format!("{home}:{tools}:{}", std::env::var("PATH").unwrap());
    let pintle = harness::binary("pintle").unwrap();
    let environment = [
        ("PINTLE_STOP_NOW", "1"),
        ("PATH", path.as_str()),
        ("HOME", dir.to_str().unwrap()),
        ("KUBECONFIG", "kubeconfig"),
        ("PINTLE", pintle.to_str().unwrap()),
        (
            "FIXTURES",
            concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/fixtures"),
        ),
    ];
    let result = script::run(text, dir, &environment, "");
    let log = fs::read_to_string(dir.join("log")).unwrap_or_default();
    let cleaned = script::run("$ host clean", dir, &environment, "");
    if let Err(differences) = result.and(cleaned) {
        panic!(
            "{differences}\nthe end of the log:\n{}",
            harness::tail(&log)
        );
    }
}

#[test]
fn the_network_is_safe_by_default() {
    run(include_str!("host/network.txt"));
}

#[test]
fn a_released_data_directory_opens_whole() {
    run(include_str!("host/released.txt"));
}

#[test]
fn a_released_node_opens_with_its_volume_image_and_secret() {
    run(include_str!("host/released-node.txt"));
}

mod long {
    use super::*;

    #[test]
    fn a_released_server_opens_with_its_backups_and_its_pending_restore() {
        run(include_str!("host/released-server.txt"));
    }

    #[test]
    fn down_removes_only_what_the_cluster_owns() {
        run(include_str!("host/ownership.txt"));
    }

    #[test]
    fn the_command_line_leads_to_the_running_cluster() {
        run(include_str!("host/command-line.txt"));
    }

    #[test]
    fn a_hung_mount_stalls_only_the_pods_that_wait_for_it() {
        run(include_str!("host/hung-mount.txt"));
    }

    #[test]
    fn pods_work_behind_a_default_deny_firewall() {
        run(include_str!("host/firewall.txt"));
    }

    #[test]
    fn the_cluster_follows_the_address_of_its_machine() {
        run(include_str!("host/address.txt"));
    }

    #[test]
    fn pods_work_on_an_awkward_machine() {
        run(include_str!("host/awkward.txt"));
    }

    #[test]
    fn an_ordinary_user_runs_pods() {
        run(include_str!("host/rootless.txt"));
    }

    #[test]
    fn the_server_is_process_1_of_a_container() {
        run(include_str!("host/container.txt"));
    }

    /// On a data directory in the first release's layout: with a runtime record but no node ID.
    #[test]
    fn a_restart_adopts_running_pods() {
        let start = "$ mkdir data && printf embedded > data/pintle.runtime && host up data";
        let text = start.to_owned() + include_str!("host/upgrade.txt");
        run(&text);
    }

    #[test]
    fn charts_find_the_node_as_they_expect_it() {
        run(include_str!("host/charts.txt"));
    }

    #[test]
    fn the_built_in_network_gives_way() {
        run(include_str!("host/replacements.txt"));
    }

    #[test]
    fn the_file_system_of_a_local_device_grows() {
        run(include_str!("host/device.txt"));
    }

    /// The second script needs the kernel's NFS server, which the guest has.
    #[test]
    fn pods_use_nfs_volumes() {
        let mut text = include_str!("host/nfs.txt").to_owned();
        if netns::script("test -x /usr/sbin/rpc.nfsd && modprobe -a nfsd nfsv4").is_ok() {
            text += include_str!("host/nfs-server.txt");
        } else if netns::is_isolated() {
            harness::skipped("the kernel's NFS server is not available");
        }
        run(&text);
    }
}
