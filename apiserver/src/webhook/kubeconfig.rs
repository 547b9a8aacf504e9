//! Reads a webhook's address and credentials from a kubeconfig file.

use std::fmt;
use std::path::{Path, PathBuf};

use api::unstructured::{items, text};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;

use super::ClientConfig;
use crate::config_file::ConfigError;

/// A parsed kubeconfig.
pub(crate) struct Kubeconfig {
    path: PathBuf,
    tree: Value,
}

impl fmt::Debug for Kubeconfig {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut out = out.debug_struct("Kubeconfig");
        out.field("path", &self.path).finish_non_exhaustive()
    }
}

impl Kubeconfig {
    pub(crate) fn read(path: &Path) -> Result<Self, ConfigError> {
        let parsed = api::wire::yaml::read_any(&read(path)?);
        let parsed = parsed.map_err(|error| {
            ConfigError::context(
                format!("failed to parse kubeconfig {}", path.display()),
                error,
            )
        })?;
        Ok(Self {
            path: path.to_owned(),
            tree: parsed.value,
        })
    }

    /// Returns the server URL and the client settings of the current context.
    pub(super) fn current(&self) -> Result<(String, ClientConfig), ConfigError> {
        let context = self.context();
        let cluster = self.named("cluster", text(&context["cluster"]));
        let url = text(&cluster["server"]);
        if url.is_empty() {
            return Err(format!(
                "kubeconfig {}: the current context names no cluster with a server",
                self.path.display()
            )
            .into());
        }
        let config = ClientConfig {
            ca: self.embedded_or_file(cluster, "certificate-authority")?,
            is_insecure: cluster["insecure-skip-tls-verify"] == true,
            server_name: text(&cluster["tls-server-name"]).to_owned(),
            proxy_url: text(&cluster["proxy-url"]).to_owned(),
            ..self.credentials(self.named("user", text(&context["user"])))?
        };
        Ok((url.to_owned(), config))
    }

    /// Returns the credentials for an admission webhook: those of the user named like its `host:port`, like a wildcard
    /// of that, or `*`, and otherwise those of the current context. The port 443 may be left out.
    pub(crate) fn for_target(&self, target: &str) -> Result<ClientConfig, ConfigError> {
        let names = [Some(target), target.strip_suffix(":443")];
        let patterns = names.into_iter().flatten().flat_map(|name| {
            let wildcards = name
                .match_indices('.')
                .map(move |(at, _)| format!("*{}", &name[at..]));
            std::iter::once(name.to_owned()).chain(wildcards)
        });
        let defaults = ["*", text(&self.context()["user"])].map(str::to_owned);
        let mut users = patterns
            .chain(defaults)
            .map(|name| self.named("user", &name));
        self.credentials(users.find(|user| !user.is_null()).unwrap_or(&Value::Null))
    }

    fn context(&self) -> &Value {
        self.named("context", text(&self.tree["current-context"]))
    }

    /// Returns a cluster, context or user; null if there is none of this name.
    fn named(&self, kind: &str, name: &str) -> &Value {
        let mut entries = items(&self.tree[format!("{kind}s")]).iter();
        let entry = entries.find(|entry| text(&entry["name"]) == name);
        entry.map_or(&Value::Null, |entry| &entry[kind])
    }

    fn credentials(&self, user: &Value) -> Result<ClientConfig, ConfigError> {
        let mut unsupported = ["exec", "auth-provider", "as"].into_iter();
        if let Some(field) = unsupported.find(|field| !user[field].is_null()) {
            return Err(format!(
                "kubeconfig {}: {field} is not supported for webhooks",
                self.path.display()
            )
            .into());
        }
        let mut config = ClientConfig {
            token: text(&user["token"]).to_owned(),
            token_file: self.file(&user["tokenFile"]),
            username: text(&user["username"]).to_owned(),
            password: text(&user["password"]).to_owned(),
            cert_files: self
                .file(&user["client-certificate"])
                .zip(self.file(&user["client-key"])),
            ..ClientConfig::default()
        };
        if config.cert_files.is_none() {
            config.cert = self.embedded_or_file(user, "client-certificate")?;
            config.key = self.embedded_or_file(user, "client-key")?;
        }
        Ok(config)
    }

    /// Resolves a path, which is relative to the kubeconfig.
    fn file(&self, path: &Value) -> Option<PathBuf> {
        let path = path.as_str().filter(|path| !path.is_empty())?;
        Some(self.path.parent().unwrap_or(Path::new("")).join(path))
    }

    fn embedded_or_file(&self, entry: &Value, field: &str) -> Result<Vec<u8>, ConfigError> {
        match text(&entry[format!("{field}-data")]) {
            "" => self
                .file(&entry[field])
                .map_or(Ok(Vec::new()), |path| read(&path)),
            data => BASE64_STANDARD.decode(data.trim()).map_err(|error| {
                ConfigError::context(
                    format!("kubeconfig {}: {field}-data", self.path.display()),
                    error,
                )
            }),
        }
    }
}

fn read(path: &Path) -> Result<Vec<u8>, ConfigError> {
    osutil::fs::read(path).map_err(|source| ConfigError::Open {
        path: path.to_owned(),
        source,
    })
}
