//! A server's `admin.kubeconfig`, which kubectl edits too.
//!
//! It has two contexts for the same administrator. One, its cluster and its user are named after the cluster's ID, so
//! that the files of several clusters can be merged; the other has kubeadm's names. The first is current in a new file.
//! Pintle maintains the address and the certificates of these entries, and leaves everything else as it finds it.

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kube::config::{Context, Kubeconfig, KubeconfigError, NamedContext};
use osutil::fs::write_private;
use serde_json::{Value, json};

use crate::state::certificates::cluster_id;

/// kubeadm's names.
const CLUSTER: &str = "kubernetes";
const USER: &str = "kubernetes-admin";
const CONTEXT: &str = "kubernetes-admin@kubernetes";

const LISTS: [&str; 3] = ["clusters", "contexts", "users"];
const CA: &str = "certificate-authority-data";
const CERTIFICATE: &str = "client-certificate-data";
/// Where a file that cannot be parsed is kept, with the other keys.
const DAMAGED: &str = "pki/admin.kubeconfig.damaged";

/// The administrator's access to a cluster.
pub(crate) struct Access {
    /// The name of the context, the cluster and the user.
    pub(crate) name: String,
    /// The URL of the API server.
    pub(crate) server: String,
    /// PEM in base64, like the next two.
    pub(crate) ca: String,
    cert: String,
    key: String,
}

/// The file in a data directory.
pub(crate) fn path(data_dir: &Path) -> PathBuf {
    data_dir.join(crate::state::data_dir::KUBECONFIG)
}

/// Reads the file with the administrator's context selected, whichever is current for kubectl.
pub(crate) fn read(path: &Path) -> Result<Kubeconfig, KubeconfigError> {
    let mut file = reconcile::client::read_kubeconfig(path)?;
    if file.clusters.iter().any(|it| it.name == CLUSTER)
        && file.auth_infos.iter().any(|it| it.name == USER)
    {
        let context = Context {
            cluster: CLUSTER.to_owned(),
            user: Some(USER.to_owned()),
            ..Context::default()
        };
        file.contexts = vec![NamedContext {
            name: CONTEXT.to_owned(),
            context: Some(context),
            ..NamedContext::default()
        }];
        file.current_context = Some(CONTEXT.to_owned());
    }
    Ok(file)
}

/// The URL in the file, if a start has written one.
pub(crate) fn server(data_dir: &Path) -> Option<String> {
    let file = parse(&fs::read(path(data_dir)).ok()?)?;
    let server = find(&file, "clusters", CLUSTER)?["cluster"]["server"].as_str();
    server.map(str::to_owned)
}

impl Access {
    pub(crate) fn new(server: String, pki: &pki::Pki) -> Self {
        let (ca, admin) = (&pki.ca.cert_pem, &pki.admin);
        Self::from_pem(server, [ca, &admin.cert_pem, &admin.key_pem])
    }

    /// That of the server in a data directory, which need not be running.
    pub(crate) fn read(data_dir: &Path) -> anyhow::Result<Self> {
        let server = server(data_dir).with_context(|| {
            let path = path(data_dir);
            let up = crate::state::data_dir::command("up", data_dir);
            format!("{} is missing or damaged: {up} writes it", path.display())
        })?;
        let [ca, cert, key] = ["ca.crt", "admin.crt", "admin.key"].map(|name| {
            let path = data_dir.join("pki").join(name);
            fs::read_to_string(&path).with_context(|| format!("failed to read {}", path.display()))
        });
        Ok(Self::from_pem(server, [&ca?, &cert?, &key?]))
    }

    fn from_pem(server: String, [ca, cert, key]: [&str; 3]) -> Self {
        let name = name_of(ca);
        let [ca, cert, key] = [ca, cert, &pki::to_sec1(key)].map(|pem| STANDARD.encode(pem));
        Self {
            name,
            server,
            ca,
            cert,
            key,
        }
    }

    /// A kubeconfig with the one context [`Self::name`].
    pub(crate) fn standalone(&self) -> String {
        let name = &self.name;
        gocompat::yaml::write(&json!({
            "apiVersion": "v1",
            "clusters": [{"cluster": {CA: self.ca, "server": self.server}, "name": name}],
            "contexts": [{"context": {"cluster": name, "user": name}, "name": name}],
            "current-context": name,
            "kind": "Config",
            "users": [{"name": name, "user": self.user()}],
        }))
    }

    /// Brings the file up to date. An unchanged one is not written, because a start must succeed on a full disk.
    pub(crate) fn write(&self, data_dir: &Path) -> anyhow::Result<()> {
        let path = path(data_dir);
        let failed = || format!("failed to write {}", path.display());
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read.with_context(|| format!("failed to read {}", path.display()))?,
        };
        let found = parse(&bytes);
        if found.is_none() && !bytes.is_empty() {
            let kept = data_dir.join(DAMAGED);
            fs::rename(&path, &kept).with_context(failed)?;
            let (path, kept) = (path.display(), kept.display());
            tracing::warn!(
                "{path} is not a valid kubeconfig: moved it to {kept}, and wrote a new one"
            );
        }
        let empty = || json!({"apiVersion": "v1", "kind": "Config"});
        let mut file = found.clone().unwrap_or_else(empty);
        self.merge_into(&mut file);
        let text = gocompat::yaml::write(&file);
        // A file that spells out fewer certificates has YAML aliases, which Ruby's client refuses.
        let count = |text: &str| text.matches(CERTIFICATE).count();
        if found.as_ref() == Some(&file) && count(&String::from_utf8_lossy(&bytes)) >= count(&text)
        {
            return Ok(());
        }
        match write_private(&path, text.as_bytes()) {
            Err(error) if error.kind() == io::ErrorKind::StorageFull && found.is_some() => {
                tracing::warn!(%error, "{}", failed());
                Ok(())
            }
            written => written.with_context(failed),
        }
    }

    fn merge_into(&self, file: &mut Value) {
        let own = self.name.as_str();
        // After a restore from another cluster's snapshot, the entries of the replaced cluster would lead nowhere.
        if let Some(former) = former_name(file).filter(|former| former != own) {
            for list in LISTS {
                entries(file, list).retain(|it| it["name"] != former);
            }
        }
        let current = file["current-context"].as_str().unwrap_or_default();
        let has_current = find(file, "contexts", current).is_some();
        for (context, cluster, user) in [(CONTEXT, CLUSTER, USER), (own, own, own)] {
            let body = entry(file, "clusters", cluster, "cluster");
            if let Some(fields) = body.as_object_mut() {
                // kubectl refuses either beside the CA's data.
                fields.remove("certificate-authority");
                fields.remove("insecure-skip-tls-verify");
            }
            body[CA] = self.ca.as_str().into();
            body["server"] = self.server.as_str().into();
            *entry(file, "users", user, "user") = self.user();
            if find(file, "contexts", context).is_none() {
                *entry(file, "contexts", context, "context") =
                    json!({"cluster": cluster, "user": user});
            }
        }
        if !has_current {
            file["current-context"] = own.into();
        }
    }

    fn user(&self) -> Value {
        json!({CERTIFICATE: self.cert, "client-key-data": self.key})
    }
}

fn name_of(ca: &str) -> String {
    cluster_id(ca).map_or_else(|| "pintle".to_owned(), |id| format!("pintle-{id}"))
}

/// The name of the cluster for which the file was last written.
fn former_name(file: &Value) -> Option<String> {
    let ca = find(file, "clusters", CLUSTER)?["cluster"][CA].as_str()?;
    Some(name_of(str::from_utf8(&STANDARD.decode(ca).ok()?).ok()?))
}

/// None unless it is a mapping whose lists, if present, hold mappings.
fn parse(bytes: &[u8]) -> Option<Value> {
    let file = gocompat::yaml::read(bytes).ok()?.value;
    let is_valid = |list: &&str| match &file[*list] {
        Value::Array(entries) => entries.iter().all(Value::is_object),
        other => other.is_null(),
    };
    (file.is_object() && LISTS.iter().all(is_valid)).then_some(file)
}

fn find<'a>(file: &'a Value, list: &str, name: &str) -> Option<&'a Value> {
    file[list].as_array()?.iter().find(|it| it["name"] == name)
}

fn entries<'a>(file: &'a mut Value, list: &str) -> &'a mut Vec<Value> {
    let list = &mut file[list];
    if !list.is_array() {
        *list = json!([]);
    }
    list.as_array_mut().expect("it was made an array")
}

/// The mapping under `key` of a named entry. A missing entry is added at the front.
fn entry<'a>(file: &'a mut Value, list: &str, name: &str, key: &str) -> &'a mut Value {
    let entries = entries(file, list);
    let found = entries.iter().position(|it| it["name"] == name);
    if found.is_none() {
        entries.insert(0, json!({"name": name}));
    }
    let body = &mut entries[found.unwrap_or_default()][key];
    if !body.is_object() {
        *body = json!({});
    }
    body
}
