//! The Ingress annotations of ingress-nginx, as typed options.
//!
//! The gateway serves by these options, and the API server warns of the findings, so the two cannot disagree. An
//! annotation that no parser takes is a finding. It closes its Ingress if [`api::ingress`] knows it as a protection.
//!
//! Source: ingress-nginx's annotation reference, for names, values and defaults.

mod access;
mod balancing;
mod finding;
pub mod permissions;
mod reader;
mod response;
mod routing;
pub mod snippet;
mod template;
#[cfg(test)]
mod tests;
mod upstream;
pub mod value;

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub(crate) use access::Access;
pub use access::{BasicAuth, ClientCertificate, ExternalAuth, Limits, Verification};
pub use balancing::{Affinity, Canary, HeaderRule};
pub use finding::{Effect, Finding};
use reader::Reader;
pub use response::ResponseChanges;
pub(crate) use routing::Routing;
use snippet::Snippets;
pub use template::Variables;
pub use template::{Template, cookies};
pub use upstream::Upstream;

/// The prefix of the annotation keys.
pub const PREFIX: &str = "nginx.ingress.kubernetes.io/";

/// The options of one Ingress. They are serialized as the annotations that they come from.
#[derive(Debug)]
#[non_exhaustive]
pub struct Options {
    /// Redirects and rewrites.
    pub routing: Routing,
    /// Access control.
    pub access: Access,
    /// How many requests a client may send.
    pub limits: Limits,
    /// How requests are sent to the backend.
    pub upstream: Upstream,
    /// Changes to responses.
    pub response: ResponseChanges,
    /// `affinity`.
    pub affinity: Option<Affinity>,
    /// `canary`.
    pub canary: Option<Canary>,
    /// `enable-access-log`.
    pub access_log: Option<bool>,
    /// The snippet annotations.
    pub snippets: Snippets,
    /// The namespace, and the annotations that were read.
    source: (String, BTreeMap<String, String>),
}

impl Options {
    /// Parses all annotations of an Ingress in `namespace`. The findings with the greatest effect come first.
    #[must_use]
    pub fn parse<'a>(
        namespace: &'a str,
        annotations: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> (Self, Vec<Finding>) {
        let mut reader = Reader::new(namespace, annotations.into_iter().collect());
        let access = Access::read(&mut reader);
        let mut options = Self {
            routing: Routing::read(&mut reader),
            snippets: Snippets::read(&mut reader, &access),
            access,
            limits: Limits::read(&mut reader),
            upstream: Upstream::read(&mut reader),
            response: ResponseChanges::read(&mut reader),
            affinity: Affinity::read(&mut reader),
            canary: Canary::read(&mut reader),
            access_log: reader.boolean("enable-access-log"),
            source: (namespace.to_owned(), reader.taken()),
        };
        options.check_passthrough(&mut reader);
        (options, reader.finish())
    }

    /// Whether the Ingress has no supported annotation.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.source.1.is_empty()
    }

    /// Whether an annotation or a snippet keeps any request from the backend.
    #[must_use]
    pub fn is_restricted(&self) -> bool {
        self.access.is_restricted() || self.snippets.is_restricted()
    }

    /// The namespace of the Ingress.
    #[must_use]
    pub fn namespace(&self) -> &str {
        &self.source.0
    }

    /// The text of `server-snippet`, whether it is valid or not.
    #[must_use]
    pub fn server_snippet_text(&self) -> Option<&str> {
        let key = [PREFIX, snippet::SERVER].concat();
        self.source.1.get(&key).map(|it| it.trim())
    }

    /// Whether a request needs [`Variables`].
    #[must_use]
    pub fn needs_variables(&self) -> bool {
        self.access.external.is_some() || self.source.1.values().any(|it| it.contains('$'))
    }

    /// A guard or a rewrite that needs the request takes precedence, as in an ingress-nginx with its default flags.
    fn check_passthrough(&mut self, reader: &mut Reader<'_>) {
        let is_guarded = self.access.basic.is_some()
            || self.access.external.is_some()
            || self.access.client_certificate.is_some()
            || self.snippets.is_restricted();
        let rewrites = self.routing.rewrite.iter().any(|it| it.as_str() != "/");
        let has_tls_backend = self.upstream.tls.is_some();
        let needs_request = is_guarded || (rewrites && has_tls_backend);
        if !self.routing.is_passthrough || !needs_request {
            return;
        }
        self.routing.is_passthrough = false;
        let cause = "other annotations need the decrypted request";
        if has_tls_backend {
            let detail = format!("{cause}, so TLS ends at the gateway");
            reader.report(routing::PASSTHROUGH, Effect::Ignored, detail);
        } else {
            let detail = format!("{cause} (write backend-protocol: HTTPS instead)");
            reader.report(routing::PASSTHROUGH, Effect::NotServed, detail);
        }
    }
}

impl Serialize for Options {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        self.source.serialize(out)
    }
}

impl<'de> Deserialize<'de> for Options {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let (namespace, annotations) = <(String, BTreeMap<String, String>)>::deserialize(input)?;
        let pairs = annotations.iter().map(|it| (it.0.as_str(), it.1.as_str()));
        Ok(Self::parse(&namespace, pairs).0)
    }
}
