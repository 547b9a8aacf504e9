//! Writes an image of one layer as a tar archive that containerd, Docker, Podman and Pintle import.
//!
//! ```text
//! blobs/sha256/{layer, config, manifest}   oci-layout   index.json (an entry per name)   manifest.json (for Docker)
//! ```

use std::io::{self, Write};

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tar::{Builder, EntryType};

use super::contents::{BIN, Contents, header};

const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

/// Writes the archive. The layer is produced twice, first for its digest, so that it needs no temporary file.
pub(super) fn write(
    contents: &Contents,
    names: &[String],
    arguments: &[&str],
    out: impl Write,
) -> io::Result<()> {
    let mut measured = Measured::default();
    contents.write(&mut measured)?;
    let size = measured.size;
    let layer = measured.descriptor("application/vnd.oci.image.layer.v1.tar");
    let mut archive = Builder::new(out);
    let mut layer_header = header(EntryType::Regular, 0o644, size);
    layer_header.set_path(blob_path(&layer))?;
    layer_header.set_cksum();
    // A tar archive ends on a block boundary, so the layer needs no padding.
    archive.get_mut().write_all(layer_header.as_bytes())?;
    contents.write(archive.get_mut())?;

    let mut append = |path: &str, document: &Value| {
        let text = document.to_string();
        archive.append_data(
            &mut header(EntryType::Regular, 0o644, text.len() as u64),
            path,
            text.as_bytes(),
        )
    };
    let mut blob = |media_type: &str, document: Value| {
        let mut measured = Measured::default();
        measured.write_all(document.to_string().as_bytes())?;
        let descriptor = measured.descriptor(media_type);
        append(&blob_path(&descriptor), &document).map(|()| descriptor)
    };
    let config = blob(
        "application/vnd.oci.image.config.v1+json",
        config(contents, arguments, &layer),
    )?;
    let manifest =
        json!({"schemaVersion": 2, "mediaType": MANIFEST, "config": config, "layers": [layer]});
    let manifest = blob(MANIFEST, manifest)?;
    let entry = |name: &String| {
        let mut entry = manifest.clone();
        entry["annotations"] =
            json!({"io.containerd.image.name": name, "org.opencontainers.image.ref.name": name});
        entry
    };
    let entries: Vec<Value> = names.iter().map(entry).collect();
    append("oci-layout", &json!({"imageLayoutVersion": "1.0.0"}))?;
    append(
        "index.json",
        &json!({"schemaVersion": 2, "manifests": entries}),
    )?;
    let saved =
        json!([{"Config": blob_path(&config), "RepoTags": names, "Layers": [blob_path(&layer)]}]);
    append("manifest.json", &saved)?;
    archive.into_inner()?.flush()
}

fn config(contents: &Contents, arguments: &[&str], layer: &Value) -> Value {
    let mut environment = vec![format!("PATH={BIN}")];
    if !contents.library_path.is_empty() {
        environment.push(format!("LD_LIBRARY_PATH={}", contents.library_path));
    }
    let mut process =
        json!({"Env": environment, "Entrypoint": [format!("{BIN}/pintle")], "WorkingDir": "/"});
    if !arguments.is_empty() {
        process["Cmd"] = json!(arguments);
    }
    json!({
        "architecture": gocompat::runtime::arch(),
        "os": "linux",
        "created": "1970-01-01T00:00:00Z",
        "config": process,
        "rootfs": {"type": "layers", "diff_ids": [layer["digest"]]},
    })
}

fn blob_path(descriptor: &Value) -> String {
    let digest = descriptor["digest"].as_str().unwrap_or_default();
    format!("blobs/{}", digest.replace(':', "/"))
}

/// A sink that hashes and counts its bytes.
#[derive(Default)]
struct Measured {
    hash: Sha256,
    size: u64,
}

impl Measured {
    fn descriptor(self, media_type: &str) -> Value {
        let digest = format!("sha256:{:x}", self.hash.finalize());
        json!({"mediaType": media_type, "digest": digest, "size": self.size})
    }
}

impl Write for Measured {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.hash.update(bytes);
        self.size += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
