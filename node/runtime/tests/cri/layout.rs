//! A test image with the host's static busybox, in the format of `docker save`.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::json;
use sha2::{Digest as _, Sha256};

const PASSWD: &str = "root:x:0:0:root:/root:/bin/sh\nweb:x:101:102:web:/srv:/bin/sh\n";
const GROUP: &str = "root:x:0:\nweb:x:102:\nlogs:x:7:web\n";

/// Writes the image under this name, and returns its path.
pub(crate) fn write(directory: &Path, name: &str) -> PathBuf {
    write_with(directory, name, &[])
}

/// Like [`write`], with more layers on top, each a list of paths and their contents.
pub(crate) fn write_with(directory: &Path, name: &str, layers: &[&[(&str, &str)]]) -> PathBuf {
    let files = directory.join("files");
    for part in ["bin", "etc", "tmp", "root", "srv", "var"] {
        fs::create_dir_all(files.join(part)).unwrap();
    }
    fs::copy(harness::peers::busybox(), files.join("bin/busybox")).unwrap();
    for applet in output(files.join("bin/busybox").to_str().unwrap(), &["--list"]).lines() {
        if applet != "busybox" {
            symlink("busybox", files.join("bin").join(applet)).unwrap();
        }
    }
    fs::write(files.join("etc/passwd"), PASSWD).unwrap();
    fs::write(files.join("etc/group"), GROUP).unwrap();
    // A symlink that would redirect a mount if it were resolved on the host.
    symlink("/tmp", files.join("var/link")).unwrap();
    let image = directory.join("image");
    fs::create_dir_all(&image).unwrap();
    let (layer, files) = (image.join("layer.tar"), files.display().to_string());
    let layer = layer.display().to_string();
    output(
        "tar",
        &["-C", &files, "--owner=0", "--group=0", "-cf", &layer, "."],
    );
    let mut archives = vec!["layer.tar".to_owned()];
    for (index, files) in layers.iter().enumerate() {
        let mut builder = tar::Builder::new(Vec::new());
        for (path, contents) in *files {
            let mut header = tar::Header::new_gnu();
            header.set_size(contents.len() as u64);
            header.set_mode(0o644);
            builder
                .append_data(&mut header, path, contents.as_bytes())
                .unwrap();
        }
        let archive = format!("{index}.tar");
        fs::write(image.join(&archive), builder.into_inner().unwrap()).unwrap();
        archives.push(archive);
    }
    let digest = |archive: &String| {
        let digest = Sha256::digest(fs::read(image.join(archive)).unwrap());
        format!("sha256:{digest:x}")
    };
    let digests: Vec<String> = archives.iter().map(digest).collect();
    let config = json!({
        "architecture": "amd64", "os": "linux", "config": {"Cmd": ["sh"]},
        "rootfs": {"type": "layers", "diff_ids": digests},
    });
    fs::write(image.join("config.json"), config.to_string()).unwrap();
    let manifest = json!([{"Config": "config.json", "RepoTags": [name], "Layers": archives}]);
    fs::write(image.join("manifest.json"), manifest.to_string()).unwrap();
    image
}

fn output(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program).args(arguments).output().unwrap();
    assert!(output.status.success(), "{program}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}
