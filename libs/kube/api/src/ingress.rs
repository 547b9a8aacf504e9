//! Ingress annotations of other controllers that restrict access, which the built-in gateway must not ignore.
//!
//! Controllers have hundreds of annotations and keep adding more, so they are recognized by the words in their names
//! and not from a list. The gateway decides by this module what it serves, and the API server what it warns of.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;

/// The controller name of the built-in gateway in IngressClasses and GatewayClasses.
pub const CONTROLLER: &str = "pintle.io/gateway";
/// With this label, the gateway matches NetworkPolicies as a pod of `kube-system`.
pub const GATEWAY_LABEL: (&str, &str) = ("k8s-app", "pintle-gateway");
/// The TTL or hop limit of the gateway's packets, by which a node tells them from those that a server has only forwarded
/// from the same address (docs/adr/0040).
pub const GATEWAY_HOP_LIMIT: u8 = u8::MAX;

/// Parts of the domains that ingress controllers use as annotation prefixes.
const DOMAINS: &str =
    "ingress nginx traefik haproxy konghq.com projectcontour.io contour.heptio.com apisix f5.com
    higress.io zalando.org getambassador.io bunkerweb.io k8s.ngrok.com";

/// Beginnings of the keys that their controllers never read on a Service. Kustomize's `commonAnnotations` put them there.
const ONLY_ON_INGRESSES: [&str; 2] = [
    "nginx.ingress.kubernetes.io/",
    "traefik.ingress.kubernetes.io/router.",
];

/// Parts of names that restrict nothing, although they may contain a word of [`WORDS`].
const HARMLESS: &str =
    "cors- limit- no-auth unauthenticated redirect-code redirect-port status-code";

/// Substrings of annotation names, and the protections that they request. The first match decides.
#[rustfmt::skip]
const WORDS: [(&str, Protection); 8] = [
    ("snippet config-backend config-frontend config-global config-default", Protection::CustomConfiguration),
    ("auth-tls client-ca client-cert client-crt verify-client mtls tls.options passthrough", Protection::ClientCertificate),
    ("auth jwt oidc saml ldap apikey api-key", Protection::Authentication),
    ("whitelist white-list allowlist allow-list allowed- blacklist black-list deny block source-range cidrs acl
      security-groups", Protection::AccessList),
    ("modsecurity owasp waf app-protect coraza csrf", Protection::Firewall),
    ("middleware plugin filter predicate policies traffic-policy", Protection::Middleware),
    ("entrypoint entry-point private-ip listen-ports", Protection::EntryPoint),
    ("ssl-redirect ssl-temporary-redirect https-redirect to-https force-https force-ssl https-only router.tls", Protection::HttpsOnly),
];

/// Annotations that switch off others of the same controller, with the beginnings of those others' names.
const SWITCHES: [(&str, &str); 5] = [
    ("auth-tls-verify-client", "auth-tls-"),
    ("enable-modsecurity", "modsecurity-"),
    ("enable-modsecurity", "enable-owasp-"),
    ("app-protect-enable", "app-protect-"),
    ("router.tls", "router.tls."),
];

/// The protection that an annotation requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Protection {
    /// A password, a token or a login service.
    Authentication,
    /// A list of allowed or denied clients.
    AccessList,
    /// A client certificate, or TLS that the backend terminates.
    ClientCertificate,
    /// A web application firewall.
    Firewall,
    /// A middleware, plugin or policy, which may do any of the above.
    Middleware,
    /// Raw configuration of the proxy, which may do any of the above.
    CustomConfiguration,
    /// Only certain listeners of the proxy.
    EntryPoint,
    /// No plain HTTP. Unlike the others, this leaves the Ingress served over HTTPS.
    HttpsOnly,
}

impl fmt::Display for Protection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Authentication => "authentication",
            Self::AccessList => "an allow or deny list",
            Self::ClientCertificate => "client certificates or TLS passthrough",
            Self::Firewall => "a web application firewall",
            Self::Middleware => "a middleware or policy",
            Self::CustomConfiguration => "custom proxy configuration",
            Self::EntryPoint => "a particular entry point",
            Self::HttpsOnly => "HTTPS only",
        })
    }
}

/// Whether an annotation is addressed to another ingress controller.
#[must_use]
pub fn is_controller_annotation(key: &str) -> bool {
    key.split_once('/')
        .is_some_and(|(domain, _)| contains_any(domain, DOMAINS))
}

/// The annotations that request a protection, sorted by key.
#[must_use]
pub fn protections<'a>(
    annotations: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> Vec<(&'a str, Protection)> {
    let annotations: BTreeMap<&str, &str> = annotations.into_iter().collect();
    let is_switched_off = |key: &str| {
        let (domain, name) = key.split_once('/').unwrap_or_default();
        SWITCHES.iter().any(|(switch, family)| {
            let value = || annotations.get(format!("{domain}/{switch}").as_str());
            name.starts_with(family) && value().is_some_and(|value| is_off(value))
        })
    };
    let requested = annotations
        .iter()
        .filter_map(|(key, value)| Some((*key, protection(key, value.trim())?)));
    requested.filter(|(key, _)| !is_switched_off(key)).collect()
}

/// The first annotation of a Service by which another controller would restrict the access to it.
pub fn service_protection<'a>(
    annotations: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> Option<&'a str> {
    use Protection::{AccessList, Authentication, Firewall, Middleware};
    // On a Service, the words of the other kinds describe the connection to the backend.
    let mut all = protections(annotations);
    all.retain(|it| {
        !ONLY_ON_INGRESSES
            .iter()
            .any(|prefix| it.0.starts_with(prefix))
    });
    all.into_iter()
        .find(|it| matches!(it.1, AccessList | Authentication | Firewall | Middleware))
        .map(|it| it.0)
}

fn protection(key: &str, value: &str) -> Option<Protection> {
    if value.is_empty() {
        return None;
    }
    if key == "kubernetes.io/ingress.allow-http" {
        return is_off(value).then_some(Protection::HttpsOnly);
    }
    let (_, name) = key.split_once('/')?;
    let name = name.to_ascii_lowercase().replace('_', "-");
    if !is_controller_annotation(key) || contains_any(&name, HARMLESS) {
        return None;
    }
    let items = || value.split(',').map(str::trim);
    let protection = match name.as_str() {
        "allow-http" => return is_off(value).then_some(Protection::HttpsOnly),
        "protocols" => {
            return items()
                .all(|it| it != "http")
                .then_some(Protection::HttpsOnly);
        }
        "scheme" => return (value == "internal").then_some(Protection::EntryPoint),
        "policy" => Protection::Middleware,
        _ => WORDS.iter().find(|row| contains_any(&name, row.0))?.1,
    };
    match protection {
        // It admits the whole Internet. cert-manager's HTTP-01 solvers have this list.
        Protection::AccessList if !contains_any(&name, "deny black block") => {
            items().all(|it| it != "0.0.0.0/0").then_some(protection)
        }
        _ if is_off(value) => None,
        // The conventional names and ports of the public listeners.
        Protection::EntryPoint => {
            let words =
                || value.split(|it: char| !it.is_ascii_alphanumeric() && !"-_".contains(it));
            let has = |names: [&str; 3]| words().any(|it| names.contains(&it));
            if has(["web", "http", "80"]) {
                None
            } else if has(["websecure", "https", "443"]) {
                Some(Protection::HttpsOnly)
            } else {
                Some(protection)
            }
        }
        _ => Some(protection),
    }
}

fn is_off(value: &str) -> bool {
    let words = ["false", "f", "0", "off", "no", "none", "disabled"];
    words.iter().any(|it| value.trim().eq_ignore_ascii_case(it))
}

/// `parts` are separated by white space.
fn contains_any(text: &str, parts: &str) -> bool {
    parts.split_whitespace().any(|part| text.contains(part))
}
