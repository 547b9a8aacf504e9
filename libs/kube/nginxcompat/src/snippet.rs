//! The snippet annotations, as rules. A snippet is never run: it is either understood as a whole, or closes its Ingress.
//!
//! Source: nginx's directive reference, and the places at which ingress-nginx inserts each snippet.

mod condition;
mod directives;
mod parser;
mod rules;
mod syntax;
#[cfg(test)]
mod tests;

use crate::access::Access;
use crate::finding::Effect;
use crate::reader::Reader;
use parser::Context;
pub use rules::{Block, Expression, Flag, Header, Location, Selector, Step};

const CONFIGURATION: &str = "configuration-snippet";
pub(crate) const SERVER: &str = "server-snippet";

/// The snippets of one Ingress.
#[derive(Debug)]
pub struct Snippets {
    /// `configuration-snippet`, for the paths of the Ingress.
    pub configuration: Option<Box<Block>>,
    /// `server-snippet`, for all paths of its hosts.
    pub server: Option<Box<Block>>,
    /// `auth-snippet`, for the request to the auth service.
    pub auth: Option<Box<Block>>,
}

impl Snippets {
    pub(crate) fn read(reader: &mut Reader<'_>, access: &Access) -> Self {
        let configuration = read_block(reader, CONFIGURATION, Context::Configuration);
        let has_addresses = configuration.iter().any(|it| !it.addresses.is_empty());
        if has_addresses && access.allowed.is_some() {
            let detail = "the allow list annotation decides first, so allow and deny have no effect; \
                          use denylist-source-range";
            reader.report(CONFIGURATION, Effect::Ignored, detail.to_owned());
        }
        let external = access.external.as_ref();
        Self {
            configuration,
            server: read_block(reader, SERVER, Context::Server),
            auth: external.and_then(|_| read_block(reader, "auth-snippet", Context::Auth)),
        }
    }

    pub(crate) fn is_restricted(&self) -> bool {
        let mut blocks = self.configuration.iter().chain(&self.server);
        blocks.any(|it| it.is_restricted())
    }
}

fn read_block(reader: &mut Reader<'_>, name: &str, context: Context) -> Option<Box<Block>> {
    let text = reader.get(name, "text", Some)?;
    match parser::parse(text, context) {
        Ok(parsed) => {
            if !parsed.skipped.is_empty() {
                let names = Vec::from_iter(parsed.skipped).join(", ");
                let detail = format!("these directives have no effect here: {names}");
                reader.report(name, Effect::Ignored, detail);
            }
            Some(Box::new(parsed.block))
        }
        Err(error) => {
            reader.report(name, Effect::NotServed, error.to_string());
            None
        }
    }
}
