//! The parsed spec of an APIService.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use crate::object;

/// The fields of an APIService that routing needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Registration {
    /// The APIService's name, `<version>.<group>`.
    pub(crate) name: String,
    /// The API group.
    pub(crate) group: String,
    /// The API version.
    pub(crate) version: String,
    /// `groupPriorityMinimum` and `versionPriority`.
    pub(crate) priorities: (i64, i64),
    /// The Service of the extension API server; `None` for a local API.
    pub(crate) service: Option<Reference>,
}

/// A service that serves a group version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reference {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) port: u16,
    /// The CA bundle (PEM). If it is empty, the system's trust roots apply.
    pub(crate) ca_bundle: Vec<u8>,
    /// Whether the server's certificate goes unverified (`insecureSkipTLSVerify`).
    pub(crate) skips_tls_verify: bool,
}

impl Registration {
    /// Reads the registration from an APIService object.
    pub(crate) fn of(object: &Value) -> Self {
        let spec = &object["spec"];
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let number = |value: &Value| value.as_i64().unwrap_or_default();
        let service = &spec["service"];
        let service = service.is_object().then(|| Reference {
            namespace: text(&service["namespace"]),
            name: text(&service["name"]),
            port: u16::try_from(number(&service["port"])).unwrap_or(443),
            ca_bundle: STANDARD.decode(text(&spec["caBundle"])).unwrap_or_default(),
            skips_tls_verify: spec["insecureSkipTLSVerify"] == true,
        });
        Self {
            name: object::name(object).to_owned(),
            group: text(&spec["group"]),
            version: text(&spec["version"]),
            priorities: (
                number(&spec["groupPriorityMinimum"]),
                number(&spec["versionPriority"]),
            ),
            service,
        }
    }

    /// Returns whether requests for it may be proxied. Those for the core group and for APIServices themselves never
    /// are, so that a bad APIService can always be fixed.
    pub(crate) fn is_movable(&self) -> bool {
        !self.group.is_empty() && self.group != super::GROUP
    }
}

impl Reference {
    /// The server name that its certificate must have.
    pub(crate) fn host(&self) -> String {
        format!("{}.{}.svc", self.name, self.namespace)
    }

    /// Its key in the cache.
    pub(crate) fn key(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }
}
