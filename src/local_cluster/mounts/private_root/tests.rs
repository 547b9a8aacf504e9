use std::path::PathBuf;

use super::carried;

#[test]
fn a_node_gets_the_local_disks_and_the_remote_ones_that_it_needs() {
    let mounts = [
        ("/", "btrfs"),
        ("/var/lib/docker", "xfs"),
        ("/var", "btrfs"),
        ("/home", "autofs"),
        ("/home", "ext4"),
        ("/home/me/cloud", "fuse.rclone"),
        ("/media/me/stick", "ext4"),
        ("/net/away", "nfs4"),
        ("/net/away/scratch", "tmpfs"),
        ("/net/projects", "nfs4"),
        ("/run/user/1000", "tmpfs"),
        ("/srv/chroot/proc", "proc"),
        ("/tmp", "tmpfs"),
    ];
    let lines = mounts.map(|(point, kind)| format!("2 1 0:1 / {point} rw - {kind} none rw"));
    let table = sys::mount::parse(lines.join("\n").as_bytes());
    assert_eq!(
        carried(table, &["/net/projects/shop".into()]),
        ["/home", "/net/projects", "/tmp", "/var"].map(PathBuf::from)
    );
}
