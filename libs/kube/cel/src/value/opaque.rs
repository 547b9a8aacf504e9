//! The values of Kubernetes' libraries.

use std::net::IpAddr;
use std::sync::Arc;

use api::quantity::Quantity;
use ipnet::IpNet;

use super::Value;
use crate::access::{AccessCheck, Decision};
use crate::formats::named::NamedFormat;
use crate::formats::semver::Version;
use crate::formats::url::Url;
use crate::types;

/// A value that only the functions of its library can inspect.
#[derive(Clone, Debug)]
pub struct Opaque(Arc<Library>);

#[derive(Debug)]
pub(crate) enum Library {
    Ip(IpAddr),
    Cidr(IpNet),
    Url(Box<Url>),
    Quantity {
        quantity: Quantity,
        /// Whether `add` or `sub` returned it. Kubernetes rejects such a quantity on the right of `==`.
        computed: bool,
    },
    Semver(Version),
    Format(&'static NamedFormat),
    /// An authorization check under construction, with the name of its type at this stage.
    Check(&'static str, Box<AccessCheck>),
    Decision(Decision),
}

impl Opaque {
    pub(crate) fn library(&self) -> &Library {
        &self.0
    }

    /// The text that the value holds, where that can be long.
    pub(super) fn allocated_bytes(&self) -> usize {
        match self.library() {
            Library::Check(_, check) => {
                let AccessCheck {
                    group,
                    resource,
                    subresource,
                    namespace,
                    name,
                    ..
                } = &**check;
                [group, resource, subresource, namespace, name]
                    .into_iter()
                    .chain(&check.path)
                    .map(String::len)
                    .sum()
            }
            _ => 0,
        }
    }

    pub(crate) fn type_name(&self) -> &'static str {
        match self.library() {
            Library::Ip(_) => types::IP,
            Library::Cidr(_) => types::CIDR,
            Library::Url(_) => types::URL,
            Library::Quantity { .. } => types::QUANTITY,
            Library::Semver(_) => types::SEMVER,
            Library::Format(_) => types::FORMAT,
            Library::Check(stage, _) => stage,
            Library::Decision(_) => types::DECISION,
        }
    }
}

impl From<Library> for Value<'_> {
    fn from(library: Library) -> Self {
        Self::Opaque(Opaque(Arc::new(library)))
    }
}
