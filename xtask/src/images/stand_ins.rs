//! Stand-ins for the images of Kubernetes' test suites. Each has the programs and files that the tests use, taken from
//! Debian's packages and from upstream's Go modules.

use std::collections::HashMap;
use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::{Blob, Image, Layer, Manifest, Reference};
use crate::run_quietly;

/// Files that the images are made of, and the Debian package each comes from.
pub(crate) const PACKAGES: [(&str, &str); 11] = [
    // Other packages have a busybox that needs libraries.
    ("/usr/share/doc/busybox-static", "busybox-static"),
    ("/usr/bin/dig", "bind9-dnsutils"),
    ("/usr/bin/curl", "curl"),
    ("/usr/sbin/ip", "iproute2"),
    ("/bin/nc.openbsd", "netcat-openbsd"),
    ("/usr/sbin/nginx", "nginx-light"),
    ("/usr/bin/etcd", "etcd-server"),
    ("/usr/bin/openssl", "openssl"),
    ("/usr/bin/cc", "gcc"),
    ("/usr/bin/wget", "wget"),
    ("/usr/sbin/conntrack", "conntrack"),
];

/// Programs that busybox lacks, or has without options that tests use, and their files on this machine.
const TOOLS: [(&str, &str); 12] = [
    ("conntrack", "/usr/sbin/conntrack"),
    ("curl", "/usr/bin/curl"),
    ("dig", "/usr/bin/dig"),
    ("getent", "/usr/bin/getent"),
    ("hostname", "/bin/hostname"),
    ("ip", "/bin/ip"),
    ("ipcmk", "/usr/bin/ipcmk"),
    ("ipcs", "/usr/bin/ipcs"),
    ("nc", "/bin/nc.openbsd"),
    ("nsenter", "/usr/bin/nsenter"),
    ("printenv", "/usr/bin/printenv"),
    ("ss", "/bin/ss"),
];

const PASSWD: &str = "\
root:x:0:0:root:/root:/bin/sh
nobody:x:65534:65534:nobody:/home:/bin/false
user-defined-in-image:x:1000:1000::/home:/bin/sh
";

/// Group 1000 has no name, since the tests of `fsGroup` expect its number from `ls -l`.
const GROUP: &str = "\
root:x:0:
nogroup:x:65534:
group-defined-in-image:x:50000:user-defined-in-image
";

const NGINX_CONF: &str = "\
pid /tmp/nginx.pid;
error_log stderr;
events {}
http { access_log off; server { listen 80; listen [::]:80; root /usr/share/nginx/html; } }
";

const PRINT_EFFECTIVE_UID: &str = r#"#include <stdio.h>
#include <unistd.h>
int main(void) { printf("Effective uid: %d\n", geteuid()); }
"#;

const PAUSE: &str = "trap 'exit 0' TERM INT; while :; do sleep 9999 & wait; done";

/// Images by the last component of their repository's name.
pub(crate) struct StandIns {
    /// Tests name other registries to see a pull fail.
    registries: &'static [&'static str],
    images: HashMap<&'static str, Image>,
}

impl StandIns {
    pub(super) fn new(
        registries: &'static [&'static str],
        images: HashMap<&'static str, Image>,
    ) -> Self {
        Self { registries, images }
    }

    /// The images of Gateway API's suite. `programs` holds echo-basic. Only the tests of UDPRoutes use CoreDNS.
    pub(crate) fn for_gateway(programs: &Path) -> anyhow::Result<Self> {
        let echo = Layer::default().program("echo-basic", 0o755, programs.join("echo-basic"));
        let images = HashMap::from([
            (
                "echo-basic",
                Image::new(&[&echo.build()?], json!({"Entrypoint": ["/echo-basic"]})),
            ),
            (
                "coredns",
                Image::new(&[&base()?], json!({"Entrypoint": ["sh", "-c", PAUSE]})),
            ),
        ]);
        Ok(Self::new(&["gcr.io", "registry.k8s.io"], images))
    }

    /// The images of the e2e suite. `programs` holds [those of upstream](crate::peers::E2E); `scratch` receives temporary files.
    pub(crate) fn for_e2e(
        programs: &Path,
        coredns: Option<&Path>,
        scratch: &Path,
    ) -> anyhow::Result<Self> {
        let (base, shell, tools) = (&base()?, &shell()?, &tools()?);
        let agnhost = &agnhost(programs, scratch)?;
        let single =
            |path: &str, source: &Path| Layer::default().program(path, 0o755, source).build();
        let etcd = &single("usr/local/bin/etcd", Path::new("/usr/bin/etcd"))?;
        let apiserver = &single("sample-apiserver", &programs.join("sample-apiserver"))?;
        let resets = &single("server", &programs.join("regression-issue-74839"))?;
        let proxy = &single("hostpathplugin", &programs.join("hostpathplugin"))?;
        let devices = &single("sampledeviceplugin", &programs.join("sample-device-plugin"))?;
        let coredns = coredns.map(|it| single("coredns", it)).transpose()?;
        let with_agnhost = |extra: &[&Blob], command: &str| {
            let layers = [&[base, shell, tools, agnhost], extra].concat();
            Image::new(
                &layers,
                json!({"Entrypoint": ["/agnhost"], "Cmd": [command]}),
            )
        };
        let running =
            |layers: &[&Blob], command: &[&str]| Image::new(layers, json!({"Cmd": command}));
        let entered =
            |layers: &[&Blob], command: &[&str]| Image::new(layers, json!({"Entrypoint": command}));
        Ok(Self::new(
            &["registry.k8s.io"],
            HashMap::from([
                ("agnhost", with_agnhost(&Vec::from_iter(&coredns), "pause")),
                ("busybox", running(&[base, &shell_on_path()?], &["sh"])),
                (
                    "distroless-iptables",
                    running(&[base, shell, tools], &["sh"]),
                ),
                ("etcd", running(&[base, etcd], &[])),
                ("glibc-dns-testing", running(&[base, shell, tools], &["sh"])),
                (
                    "hostpathplugin",
                    entered(&[base, proxy], &["/hostpathplugin"]),
                ),
                ("ipc-utils", running(&[base, shell, tools], &["sh"])),
                ("kitten", with_agnhost(&[&pet("kitten")?], "test-webserver")),
                (
                    "nautilus",
                    with_agnhost(&[&pet("nautilus")?], "test-webserver"),
                ),
                (
                    "nginx",
                    running(&[base, &nginx()?], &["nginx", "-g", "daemon off;"]),
                ),
                ("nonewprivs", running(&[base, &set_uid(scratch)?], &["nnp"])),
                (
                    "nonroot",
                    Image::new(&[base], json!({"User": "1234", "Cmd": ["sh"]})),
                ),
                ("pause", entered(&[base], &["sh", "-c", PAUSE])),
                (
                    "regression-issue-74839",
                    entered(&[base, resets], &["/server"]),
                ),
                (
                    "sample-apiserver",
                    entered(&[base, apiserver], &["/sample-apiserver"]),
                ),
                (
                    "sample-device-plugin",
                    entered(&[base, devices], &["/sampledeviceplugin"]),
                ),
            ]),
        ))
    }

    /// The stand-in for any tag of an image on its registries. A label holds the tag, so that a container whose
    /// tag is changed gets another image.
    pub(crate) fn resolve(&self, reference: &Reference<'_>) -> Option<Manifest> {
        reference
            .registry
            .filter(|name| self.registries.contains(name))?;
        let mut image = self
            .images
            .get(reference.repository.rsplit('/').next()?)?
            .clone();
        image.config["Labels"] = json!({"tag": reference.tag});
        Some(image.manifest())
    }
}

/// busybox with its applets in /bin, the usual directories, and the users that tests expect.
pub(crate) fn base() -> anyhow::Result<Blob> {
    let applets = run_quietly(Command::new("/bin/busybox").arg("--list"))?;
    let link = |layer: Layer, applet| layer.symlink(&format!("bin/{applet}"), "busybox");
    applets
        .lines()
        .fold(Layer::default(), link)
        .program("bin/busybox", 0o755, "/bin/busybox")
        .symlink("usr/bin/env", "/bin/busybox")
        .symlink("usr/bin/tail", "/bin/busybox")
        .directory("home", 0o755)
        .directory("root", 0o755)
        .directory("tmp", 0o1777)
        .directory("var/log", 0o755)
        .directory("var/run", 0o755)
        .directory("var/tmp", 0o1777)
        .file("etc/group", 0o644, GROUP)
        .file("etc/nsswitch.conf", 0o644, "hosts: files dns\n")
        .file("etc/passwd", 0o644, PASSWD)
        .build()
}

/// bash, also as `sh`: the shell of Debian's busybox prefers its applets to `PATH`, and drops variables like `a-b`.
pub(crate) fn shell() -> anyhow::Result<Blob> {
    let layer = Layer::default().program("bin/bash", 0o755, "/bin/bash");
    layer.symlink("bin/sh", "bash").build()
}

/// bash as the `sh` that `PATH` finds. `/bin/sh` stays busybox's, whose error messages tests expect.
fn shell_on_path() -> anyhow::Result<Blob> {
    let layer = Layer::default().program("bin/bash", 0o755, "/bin/bash");
    layer.symlink("usr/bin/sh", "/bin/bash").build()
}

/// The programs of [`TOOLS`], in /usr/bin.
pub(crate) fn tools() -> anyhow::Result<Blob> {
    let add =
        |layer: Layer, (name, source)| layer.program(&format!("usr/bin/{name}"), 0o755, source);
    TOOLS.into_iter().fold(Layer::default(), add).build()
}

/// nginx, configured to serve a page on port 80.
pub(crate) fn nginx() -> anyhow::Result<Blob> {
    Layer::default()
        .program("usr/sbin/nginx", 0o755, "/usr/sbin/nginx")
        .directory("var/lib/nginx", 0o755)
        .directory("var/log/nginx", 0o755)
        .file("etc/nginx/nginx.conf", 0o644, NGINX_CONF)
        .file(
            "usr/share/nginx/html/index.html",
            0o644,
            "<h1>It works</h1>\n",
        )
        .build()
}

/// /usr/local/bin/nnp, a set-uid program that prints its effective user ID.
pub(crate) fn set_uid(scratch: &Path) -> anyhow::Result<Blob> {
    fs::write(scratch.join("nnp.c"), PRINT_EFFECTIVE_UID)?;
    let compile = ["-static", "-o", "nnp", "nnp.c"];
    run_quietly(Command::new("cc").args(compile).current_dir(scratch))?;
    let layer = Layer::default().program("usr/local/bin/nnp", 0o6755, scratch.join("nnp"));
    layer.build()
}

/// agnhost, with the certificate that its TLS servers default to.
fn agnhost(programs: &Path, scratch: &Path) -> anyhow::Result<Blob> {
    let request = "req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout localhost.key -out localhost.crt";
    run_quietly(
        Command::new("openssl")
            .args(request.split(' '))
            .current_dir(scratch),
    )?;
    Layer::default()
        .program("agnhost", 0o755, programs.join("agnhost"))
        // That of Debian's static busybox crashes with `-T`.
        .program("usr/bin/wget", 0o755, "/usr/bin/wget")
        .file("etc/wgetrc", 0o644, "tries = 1\n")
        .symlink("agnhost-2", "agnhost")
        .directory("uploads", 0o755)
        .file(
            "localhost.crt",
            0o644,
            fs::read(scratch.join("localhost.crt"))?,
        )
        .file(
            "localhost.key",
            0o644,
            fs::read(scratch.join("localhost.key"))?,
        )
        .build()
}

/// The layer that distinguishes the rolling update demo images. The image volume tests read the release file.
fn pet(name: &str) -> anyhow::Result<Blob> {
    Layer::default()
        .file(
            "data.json",
            0o644,
            format!("{{\n  \"image\": \"{name}.jpg\"\n}}\n"),
        )
        .file("etc/os-release", 0o644, "NAME=\"Alpine Linux stand-in\"\n")
        .build()
}
