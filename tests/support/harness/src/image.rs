//! Builds a test container image, in `docker save` format, from Debian's static busybox.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{DEADLINE, Error, output};

/// Builds the root file system, the layer and the archive in the working directory. Its arguments are the image name
/// and the command as JSON.
const SCRIPT: &str = r#"
mkdir -p files/bin files/etc files/tmp files/root files/srv files/var
cp "$(command -v busybox)" files/bin/
for applet in $(busybox --list); do [ "$applet" = busybox ] || ln -sf busybox "files/bin/$applet"; done
printf 'root:x:0:0:root:/root:/bin/sh\nweb:x:101:102:web:/srv:/bin/sh\n' > files/etc/passwd
printf 'root:x:0:\nweb:x:102:\nlogs:x:7:web\n' > files/etc/group
tar -C files --owner=0 --group=0 -cf layer.tar .
digest=$(sha256sum layer.tar | cut -d' ' -f1)
printf '{"architecture": "amd64", "os": "linux", "config": {"Cmd": %s},
  "rootfs": {"type": "layers", "diff_ids": ["sha256:%s"]}}' "$2" "$digest" > config.json
printf '[{"Config": "config.json", "RepoTags": ["%s"], "Layers": ["layer.tar"]}]' "$1" > manifest.json
tar -cf image.tar config.json manifest.json layer.tar
"#;

/// Writes the image `name` into `dir` and returns the path of its archive.
///
/// # Errors
/// [`Error::Script`] with the shell's output.
pub fn write(dir: &Path, name: &str) -> Result<PathBuf, Error> {
    run(SCRIPT, dir, &[name, r#"["sh"]"#])?;
    Ok(dir.join("image.tar"))
}

/// Writes an image whose default command sleeps, for use as a sandbox image.
pub(crate) fn write_idle(dir: &Path, name: &str) -> Result<PathBuf, Error> {
    run(SCRIPT, dir, &[name, r#"["/bin/sleep", "1000000000"]"#])?;
    Ok(dir.join("image.tar"))
}

/// Writes an image that serves `page` over HTTP on port 80, as a stand-in for a web server.
///
/// # Errors
/// [`Error::Script`] with the shell's output.
pub fn write_web_server(dir: &Path, name: &str, page: &str) -> Result<PathBuf, Error> {
    let command =
        format!(r#"["sh", "-c", "echo {page} > /tmp/index.html; exec httpd -f -h /tmp"]"#);
    run(SCRIPT, dir, &[name, &command])?;
    Ok(dir.join("image.tar"))
}

/// Runs a script in `dir`.
pub(crate) fn run(script: &str, dir: &Path, arguments: &[&str]) -> Result<(), Error> {
    let mut shell = Command::new("sh");
    shell.args(["-ec", script, "sh"]).args(arguments);
    shell.env("PATH", crate::peers::path());
    let done = output(shell.current_dir(dir), DEADLINE)?;
    match done.status.success() {
        true => Ok(()),
        false => Err(Error::Script {
            output: String::from_utf8_lossy(&done.stderr).into_owned(),
        }),
    }
}
