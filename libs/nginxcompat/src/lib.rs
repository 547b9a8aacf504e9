//! The Ingress annotations of ingress-nginx, as typed options.
//!
//! The gateway serves by these options, and the API server warns of the findings, so the two cannot disagree. An
//! annotation that no parser takes is a finding. It closes its Ingress if [`api::ingress`] knows it as a protection.
//!
//! Source: ingress-nginx's annotation reference, for names, values and defaults.

mod access;
mod balancing;
mod finding;
mod reader;
mod response;
mod routing;
mod template;
#[cfg(test)]
mod tests;
mod upstream;
pub mod value;

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub use access::{Access, BasicAuth, ClientCertificate, ExternalAuth, Limits, Verification};
pub use balancing::{Affinity, Canary, HeaderRule};
pub use finding::{Effect, Finding};
use reader::Reader;
pub use response::{Cors, ResponseChanges};
pub use routing::Routing;
pub use template::{Template, cookies};
pub use upstream::{Upstream, UpstreamTls};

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
        let options = Self {
            routing: Routing::read(&mut reader),
            access: Access::read(&mut reader),
            limits: Limits::read(&mut reader),
            upstream: Upstream::read(&mut reader),
            response: ResponseChanges::read(&mut reader),
            affinity: Affinity::read(&mut reader),
            canary: Canary::read(&mut reader),
            access_log: reader.boolean("enable-access-log"),
            source: (namespace.to_owned(), reader.taken()),
        };
        (options, reader.finish())
    }

    /// Whether the Ingress has no supported annotation.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.source.1.is_empty()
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
