//! The node image (docs/operate/node-image.md): `pintle` on the few Debian packages that a node runs programs of, as an archive
//! for `docker load`.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;

use anyhow::Context as _;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::{Contents, VERSION, debian, tar};
use crate::run_quietly;

const DATA_DIR: &str = "/var/lib/pintle";
const CONFIG: &str = "/etc/pintle/config.yaml";
/// Local volumes need e2fsprogs, `mount`, `losetup` and `blkid`; `pintle volume export` needs GNU tar.
const PACKAGES: [&str; 6] = [
    "busybox",
    "e2fsprogs",
    "libgcc-s1",
    "mount",
    "tar",
    "util-linux",
];
/// The programs that BusyBox stands in for: `modprobe` for the node, and the others for `docker exec`.
const APPLETS: &str = "awk cat chmod chown cp cut date df du env find free grep gzip head hostname id ip kill less ln \
    ls mkdir modprobe mv nc netstat nslookup ping ps rm sed sh sleep sort stat tail top touch uname vi wc wget xargs";
const DIRECTORIES: [(&str, u32); 10] = [
    ("usr/bin", 0o755),
    ("usr/sbin", 0o755),
    ("usr/lib", 0o755),
    ("usr/lib64", 0o755),
    ("etc/pintle", 0o755),
    ("run", 0o755),
    ("root", 0o755),
    ("tmp", 0o1777),
    ("var/lib/dpkg", 0o755),
    ("var/lib/pintle", 0o755),
];
const LINKS: [(&str, &str); 6] = [
    ("bin", "usr/bin"),
    ("sbin", "usr/sbin"),
    ("lib", "usr/lib"),
    ("lib64", "usr/lib64"),
    ("etc/mtab", "../proc/self/mounts"),
    ("var/run", "../run"),
];

/// Writes the archive into `staging`, and returns its name. `downloads` keeps APT's lists.
pub(super) fn write(
    contents: &Contents,
    downloads: &Path,
    staging: &Path,
) -> anyhow::Result<String> {
    let architecture = contents.binary.architecture;
    let directory = staging.join(format!("image-{}", architecture.name()));
    let root = directory.join("root");
    let downloads = downloads.join(architecture.debian_name());
    let packages = debian::download(&downloads, architecture, &PACKAGES, &[debian::CERTIFICATES])?;
    skeleton(&root).context("failed to create the node image's directories")?;
    let mut status = String::new();
    for package in packages {
        status += &debian::unpack(&package, &root)?;
    }
    configure(&root, &status).context("failed to configure the node image")?;
    contents.install(&root.join("usr/bin"), &root.join("usr/share/doc/pintle"))?;
    // Readable whatever the umask was, and without set-user-ID programs.
    let modes = ["--mode=a+rX,ug-s", "--mtime=@0"];
    run_quietly(tar(&root).args(modes).args(["-cf", "../layer.tar", "."]))?;

    let mut layer = Sha256::new();
    io::copy(&mut File::open(directory.join("layer.tar"))?, &mut layer)?;
    let config = json!({
        "architecture": architecture.debian_name(),
        "os": "linux",
        "created": "1970-01-01T00:00:00Z",
        "config": {
            "Entrypoint": ["/usr/bin/pintle"],
            "Cmd": ["up"],
            "Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin", format!("PINTLE_CONFIG={CONFIG}")],
            "ExposedPorts": {"6443/tcp": {}},
            // A container's own root is an overlay, which cannot hold those of pods.
            "Volumes": {DATA_DIR: {}},
            "WorkingDir": "/",
        },
        "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{:x}", layer.finalize())]},
    });
    let tags = [format!("localhost/pintle-node:{VERSION}")];
    let manifest = json!([{"Config": "config.json", "RepoTags": tags, "Layers": ["layer.tar"]}]);
    fs::write(directory.join("config.json"), config.to_string())?;
    fs::write(directory.join("manifest.json"), manifest.to_string())?;
    let name = format!(
        "pintle-node-{VERSION}-{}.tar.gz",
        architecture.debian_name()
    );
    let files = ["manifest.json", "config.json", "layer.tar"];
    run_quietly(
        tar(&directory)
            .arg("-czf")
            .arg(staging.join(&name))
            .args(files),
    )?;
    Ok(name)
}

/// The directories and links that Debian's packages take for granted.
fn skeleton(root: &Path) -> io::Result<()> {
    for (path, mode) in DIRECTORIES {
        fs::create_dir_all(root.join(path))?;
        fs::set_permissions(root.join(path), Permissions::from_mode(mode))?;
    }
    LINKS
        .iter()
        .try_for_each(|(link, target)| symlink(target, root.join(link)))
}

/// Does what the packages' scripts would, since those of another architecture cannot run here.
fn configure(root: &Path, status: &str) -> io::Result<()> {
    for applet in APPLETS.split_whitespace() {
        match symlink("busybox", root.join("usr/bin").join(applet)) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            linked => linked?,
        }
    }
    fs::create_dir_all(root.join("etc/ssl/certs"))?;
    for (path, text) in [
        ("/etc/group", "root:x:0:\n"),
        ("/etc/nsswitch.conf", "hosts: files dns\n"),
        ("/etc/passwd", "root:x:0:0:root:/root:/bin/sh\n"),
        (
            "/etc/ssl/certs/ca-certificates.crt",
            &debian::certificates(root)?,
        ),
        ("/var/lib/dpkg/status", status),
        (CONFIG, &format!("data-dir: {DATA_DIR}\n")),
    ] {
        fs::write(root.join(path.trim_start_matches('/')), text)?;
    }
    Ok(())
}
