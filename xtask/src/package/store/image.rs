//! The store's image. Its paths, command, working directory, ports and user are those of etcd's, and like that it has
//! no shell. The archive is an OCI layout that `docker load` also reads.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::process::Command;

use anyhow::Context as _;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::{NAME, install, write_file};
use crate::package::{Contents, VERSION, debian, tar};
use crate::run_quietly;

const LIBRARIES: [&str; 2] = ["libc6", "libgcc-s1"];
/// What the packages have besides libraries and licences.
const UNUSED: [&str; 3] = ["gconv", "./usr/sbin", "./usr/share/ca-certificates"];
/// Any user may write to these, so that the image also runs without root.
const WRITABLE: [&str; 3] = ["tmp", "var/etcd", "var/lib/etcd"];
const PASSWD: &str = "root:x:0:0::/:/sbin/nologin\nnonroot:x:65532:65532::/:/sbin/nologin\n";

/// Writes the archive into `staging`, and returns its name.
pub(super) fn write(
    contents: &Contents,
    downloads: &Path,
    staging: &Path,
) -> anyhow::Result<String> {
    let architecture = contents.binary.architecture.debian_name();
    let root = staging.join(format!("store-root-{architecture}"));
    fill(&root, contents, &downloads.join(architecture))
        .context("failed to assemble the store's image")?;
    let layout = staging.join(format!("store-image-{architecture}"));
    fs::create_dir_all(layout.join("blobs/sha256"))?;
    let blob = layout.join("blob");
    let mut pack = tar(&root);
    pack.args(UNUSED.map(|path| format!("--exclude={path}")));
    run_quietly(
        pack.args(["--mode=a+rX", "--mtime=@0", "-cf"])
            .arg(&blob)
            .arg("."),
    )?;
    let (layer, layer_path) = add_blob(&layout, &blob, "layer.v1.tar")?;

    fs::write(&blob, config(architecture, &layer).to_string())?;
    let (config, config_path) = add_blob(&layout, &blob, "config.v1+json")?;
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": config,
        "layers": [layer],
    });
    fs::write(&blob, manifest.to_string())?;
    let (mut manifest, _) = add_blob(&layout, &blob, "manifest.v1+json")?;
    let tag = format!("localhost/{NAME}:{VERSION}");
    manifest["annotations"] =
        json!({"io.containerd.image.name": tag, "org.opencontainers.image.ref.name": VERSION});
    let docker = json!([{"Config": config_path, "RepoTags": [tag], "Layers": [layer_path]}]);

    let name = format!("{NAME}-image-{VERSION}-{architecture}.tar.gz");
    let mut pack = tar(&layout);
    pack.arg("-czf").arg(staging.join(&name));
    for (file, document) in [
        ("oci-layout", json!({"imageLayoutVersion": "1.0.0"})),
        (
            "index.json",
            json!({"schemaVersion": 2, "manifests": [manifest]}),
        ),
        ("manifest.json", docker),
    ] {
        fs::write(layout.join(file), document.to_string())?;
        pack.arg(file);
    }
    run_quietly(pack.arg("blobs"))?;
    Ok(name)
}

fn fill(root: &Path, contents: &Contents, downloads: &Path) -> anyhow::Result<()> {
    install(
        contents,
        &root.join("usr/local/bin"),
        &root.join("usr/share/doc").join(NAME),
    )?;
    for name in ["lib", "lib64"] {
        fs::create_dir(root.join("usr").join(name))?;
        std::os::unix::fs::symlink(format!("usr/{name}"), root.join(name))?;
    }
    let architecture = contents.binary.architecture;
    let mut status = String::new();
    for package in debian::download(downloads, architecture, &LIBRARIES, &[debian::CERTIFICATES])? {
        status += &debian::unpack(&package, root)?;
    }
    for (path, text) in [
        ("etc/group", "root:x:0:\nnonroot:x:65532:\n"),
        ("etc/nsswitch.conf", "hosts: files dns\n"),
        ("etc/passwd", PASSWD),
        (
            "etc/ssl/certs/ca-certificates.crt",
            &debian::certificates(root)?,
        ),
        ("var/lib/dpkg/status", &status),
    ] {
        write_file(&root.join(path), "644", text)?;
    }
    let mut create = Command::new("install");
    run_quietly(
        create
            .args(["-d", "-m1777"])
            .args(WRITABLE)
            .current_dir(root),
    )
    .map(drop)
}

fn config(architecture: &str, layer: &Value) -> Value {
    json!({
        "architecture": architecture,
        "os": "linux",
        "created": "1970-01-01T00:00:00Z",
        "config": {
            "Cmd": ["/usr/local/bin/etcd"],
            "Env": ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"],
            "ExposedPorts": {"2379/tcp": {}, "2380/tcp": {}},
            "WorkingDir": "/var/lib/etcd",
        },
        "rootfs": {"type": "layers", "diff_ids": [layer["digest"]]},
    })
}

/// Moves `file` among the blobs, and returns its descriptor and its path in the layout.
fn add_blob(layout: &Path, file: &Path, kind: &str) -> io::Result<(Value, String)> {
    let mut hash = Sha256::new();
    let size = io::copy(&mut File::open(file)?, &mut hash)?;
    let digest = format!("{:x}", hash.finalize());
    let path = format!("blobs/sha256/{digest}");
    fs::rename(file, layout.join(&path))?;
    let descriptor = json!({
        "mediaType": format!("application/vnd.oci.image.{kind}"),
        "digest": format!("sha256:{digest}"),
        "size": size,
    });
    Ok((descriptor, path))
}
