//! Stand-ins for the images that critest pulls. Two tests cannot pass with them on any runtime: one pulls a fixed
//! digest, and one expects the exact error text of another shell.

use std::collections::HashMap;
use std::path::Path;

use serde_json::{Value, json};

use crate::images::{Blob, Image, Layer, Manifest, Reference, stand_ins};

/// Not `sleep`: a test expects no process of that name in its pod.
const PAUSE: [&str; 3] = ["tail", "-f", "/dev/null"];

/// Images by the last component of their repository's name, without the architecture.
#[derive(Clone)]
pub(super) struct Images(HashMap<&'static str, Image>);

impl Images {
    /// `scratch` receives temporary files.
    pub(super) fn new(scratch: &Path) -> anyhow::Result<Self> {
        let (base, shell, nginx) = (
            &stand_ins::base()?,
            &stand_ins::shell()?,
            &stand_ins::nginx()?,
        );
        // busybox lacks two of these, and a test masks `ls`, which as a symlink would mask all applets.
        let tools = &Layer::default()
            .program("bin/ls", 0o755, "/bin/ls")
            .program("bin/ipcs", 0o755, "/usr/bin/ipcs")
            .program("bin/pgrep", 0o755, "/usr/bin/pgrep")
            .build()?;
        let running =
            |layers: &[&Blob], command: &[&str]| Image::new(layers, json!({"Cmd": command}));
        let web_server = |port: u16| -> anyhow::Result<Image> {
            let config = format!(
                "daemon off; pid /var/run/nginx.pid; error_log stderr; events {{}}
                http {{ access_log off; server {{ listen {port}; root /usr/share/nginx/html; }} }}"
            );
            let config = Layer::default().file("etc/nginx/nginx.conf", 0o644, config);
            Ok(running(&[base, nginx, &config.build()?], &["nginx"]))
        };
        let httpd = "echo httpd; exec httpd -f -h /usr/share/nginx/html";
        let as_user = |user: &str| Image::new(&[base], json!({"User": user, "Cmd": ["sh"]}));
        let mut images = HashMap::from([
            ("busybox", running(&[base, shell, tools], &["sh"])),
            ("hostnet-nginx", web_server(12003)?),
            ("httpd", running(&[base, nginx], &["sh", "-c", httpd])),
            ("nginx", web_server(80)?),
            (
                "nonewprivs",
                running(&[base, &stand_ins::set_uid(scratch)?], &["nnp"]),
            ),
            ("test-image-predefined-group", as_user("1000")),
            ("test-image-user-uid", as_user("1002")),
            ("test-image-user-uid-group", as_user("1003:users")),
            ("test-image-user-username", as_user("www-data")),
            ("test-image-user-username-group", as_user("www-data:users")),
        ]);
        for name in "pause sandbox test-image-1 test-image-2 test-image-3 test-image-latest test-image-tag test-image-tags".split(' ') {
            images.insert(name, running(&[base], &PAUSE));
        }
        Ok(Self(images))
    }

    /// Each name and tag is a different image, except that all tags of `test-image-tags` are the same.
    pub(super) fn resolve(&self, reference: &Reference<'_>) -> Option<Manifest> {
        let name = reference.repository.rsplit('/').next()?;
        let name = name.trim_end_matches("-amd64").trim_end_matches("-arm64");
        let mut image = self.0.get(name)?.clone();
        let tag = match name {
            "test-image-tags" => Value::from("any"),
            _ => reference.tag.into(),
        };
        image.config["Labels"] = json!({"name": name, "tag": tag});
        Some(image.manifest())
    }
}
