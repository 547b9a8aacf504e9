//! The settings of the whole gateway, from a ConfigMap. An invalid one is reported and affects no other.

use std::net::IpAddr;

use ipnet::IpNet;
use k8s_openapi::api::core::v1::{ConfigMap, ObjectReference};
use kube::Resource as _;
use nginxcompat::permissions::Permissions;
use nginxcompat::value;
use reconcile::informer::Key;
use serde::{Deserialize, Serialize};

/// The field selector of the ConfigMap.
pub(crate) const SELECTOR: &str = "metadata.namespace=kube-system,metadata.name=pintle-gateway";

#[derive(Clone, Default, PartialEq)]
pub(crate) struct Settings {
    pub(crate) proxy: ProxySettings,
    pub(crate) default_certificate: Option<Key>,
    /// The default of the annotation `ssl-redirect`.
    pub(crate) ssl_redirect: Option<bool>,
    pub(crate) permissions: Permissions,
    pub(crate) reference: ObjectReference,
    /// The keys that are unknown or have an invalid value.
    pub(crate) invalid: Vec<String>,
}

/// The settings that the daemon needs.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct ProxySettings {
    /// The peers whose `X-Forwarded-*` headers count.
    pub(crate) trusted_proxies: Vec<IpNet>,
    /// The peers that begin each connection with a PROXY header.
    pub(crate) proxy_protocol: Vec<IpNet>,
    pub(crate) access_log: bool,
}

impl Settings {
    pub(crate) fn of(map: ConfigMap) -> Self {
        let mut settings = Self {
            reference: map.object_ref(&()),
            ..Self::default()
        };
        for (key, text) in map.data.into_iter().flatten() {
            if settings.set(&key, text.trim()).is_none() {
                settings.invalid.push(key);
            }
        }
        settings
    }

    fn set(&mut self, key: &str, text: &str) -> Option<()> {
        // The valid items count even so: otherwise a typo would give all clients of a proxy its address.
        let networks = |list: &mut Vec<IpNet>| {
            list.extend(value::items(text).filter_map(value::network));
            (list.len() == value::items(text).count()).then_some(())
        };
        match key {
            "trustedProxies" => networks(&mut self.proxy.trusted_proxies)?,
            "proxyProtocol" => networks(&mut self.proxy.proxy_protocol)?,
            "accessLog" => self.proxy.access_log = value::boolean(text)?,
            "sslRedirect" => self.ssl_redirect = Some(value::boolean(text)?),
            "defaultCertificate" => {
                let (namespace, name) = text.split_once('/')?;
                self.default_certificate = Some(Key {
                    namespace: value::token(namespace)?,
                    name: value::token(name)?,
                });
            }
            _ => self.permissions.set(key, text)?,
        }
        Some(())
    }
}

pub(crate) fn contains(networks: &[IpNet], address: IpAddr) -> bool {
    networks.iter().any(|it| it.contains(&address))
}
