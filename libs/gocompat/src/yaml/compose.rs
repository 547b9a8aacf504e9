//! Parsing of YAML text to a tree of nodes, with aliases unresolved.

use std::collections::HashMap;

use sys::yaml::{Event, Parser};

use crate::yaml::Error;
use crate::yaml::NESTING_MAX;
use crate::yaml::error::{syntax_error, yaml_error};
use crate::yaml::lenient;

/// The bytes that aliases may expand to: several times the largest object. go-yaml's rule counts only nodes.
pub(super) const ALIASED_BYTES_MAX: usize = 16 << 20;
pub(super) const EXCESSIVE_ALIASING: &str = "document contains excessive aliasing";
/// The largest published CRDs have a tenth of this.
const NODES_MAX: usize = 500_000;

/// A node of a document.
pub(super) struct Node {
    /// The line that it begins in, from 1.
    pub(super) line: u64,
    pub(super) kind: Kind,
}

/// The content of a node. Other nodes are referenced by index.
pub(super) enum Kind {
    Scalar {
        text: String,
        tag: Option<String>,
        /// Without quotes and tag.
        plain: bool,
    },
    List(Vec<usize>),
    /// Keys and values in turn.
    Map(Vec<usize>),
    Alias {
        name: String,
        of: usize,
    },
}

/// The nodes of the first document, starting with its root; none if it is empty.
pub(super) fn compose(bytes: &[u8]) -> Result<Vec<Node>, Error> {
    parse(bytes, false).or_else(|error| match lenient::hide(bytes, &error.to_string()) {
        Some(text) => parse(text.as_bytes(), true),
        None => Err(error),
    })
}

fn parse(bytes: &[u8], is_hidden: bool) -> Result<Vec<Node>, Error> {
    let mut nodes: Vec<Node> = Vec::new();
    let (mut anchors, mut tag_bytes) = (HashMap::new(), 0);
    // The positions of the lists and maps that have not ended.
    let mut open: Vec<usize> = Vec::new();
    for event in Parser::new(bytes) {
        let (event, line) = event.map_err(|error| syntax_error(&error))?;
        let (kind, anchor) = match event {
            Event::Scalar {
                text,
                tag,
                is_plain,
                is_double_quoted,
                anchor,
            } => {
                let text = if is_hidden {
                    lenient::restore(&text, is_double_quoted)
                } else {
                    text
                };
                // A `%TAG` directive is an alias for the beginning of tags.
                tag_bytes += tag.as_ref().map_or(0, String::len);
                if tag_bytes > ALIASED_BYTES_MAX {
                    return Err(yaml_error(EXCESSIVE_ALIASING));
                }
                let plain = is_plain && tag.is_none();
                (Kind::Scalar { text, tag, plain }, anchor)
            }
            Event::Alias(name) => {
                let unknown = || yaml_error(format!("unknown anchor '{name}' referenced"));
                let of = *anchors.get(&name).ok_or_else(unknown)?;
                (Kind::Alias { name, of }, None)
            }
            Event::Sequence(anchor) => (Kind::List(Vec::new()), anchor),
            Event::Mapping(anchor) => (Kind::Map(Vec::new()), anchor),
            _ => {
                open.pop();
                continue;
            }
        };
        let at = nodes.len();
        if at == NODES_MAX {
            return Err(yaml_error(format!(
                "document has more than {NODES_MAX} keys and values"
            )));
        }
        if let Some(parent) = open.last()
            && let Kind::List(children) | Kind::Map(children) = &mut nodes[*parent].kind
        {
            children.push(at);
        }
        anchors.extend(anchor.map(|name| (name, at)));
        if matches!(kind, Kind::List(_) | Kind::Map(_)) {
            if open.len() >= NESTING_MAX {
                return Err(yaml_error("exceeded max depth"));
            }
            open.push(at);
        }
        nodes.push(Node {
            line: line + 1,
            kind,
        });
    }
    Ok(nodes)
}
