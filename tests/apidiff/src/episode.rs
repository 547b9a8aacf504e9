//! Episodes and their requests.
//!
//! A path or body may contain these variables, which each server's own values replace:
//!
//! | variable | value |
//! |---|---|
//! | `$rv`, `$uid` | the current resourceVersion and UID of the step's object |
//! | `$first` | the resourceVersion of the episode's first successful create |
//! | `$listed` | the resourceVersion of its first list |
//! | `$continue` | the continue token of the previous list |

use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::edit::Edit;
use crate::target::Target;

/// A short sequence of requests about objects that no other episode uses.
pub(crate) struct Episode {
    /// `<kind>:<scenario>:<seed>:<round>`.
    pub(crate) id: String,
    pub(crate) target: &'static Target,
    /// The name of its namespace, the prefix of its objects' names, and the value of their `episode` label.
    pub(crate) name: String,
    pub(crate) steps: Vec<Step>,
}

impl Episode {
    /// Changes whenever a request changes.
    pub(crate) fn fingerprint(&self) -> String {
        let fixtures = include_str!("../objects/fixtures.yaml");
        digest(format!("{fixtures}{:?}", self.steps).as_bytes(), 8)
    }
}

/// One request, whose response is compared.
#[derive(Clone, Debug, Default)]
pub(crate) struct Step {
    /// What the report calls it: `create`, `apply/status`.
    pub(crate) verb: String,
    pub(crate) method: &'static str,
    pub(crate) path: String,
    pub(crate) query: Vec<String>,
    pub(crate) headers: Vec<(&'static str, String)>,
    pub(crate) body: Body,
    /// The path of the object that it is about; empty for a collection.
    pub(crate) object: String,
    /// How the body differs from a valid sample.
    pub(crate) edits: Vec<Edit>,
    pub(crate) timing: Timing,
}

impl Step {
    pub(crate) fn new(verb: &str, method: &'static str, path: &str) -> Self {
        Self {
            verb: verb.to_owned(),
            method,
            path: path.to_owned(),
            ..Self::default()
        }
    }

    /// Adds `key=value` to the query, unless it is empty.
    pub(crate) fn param(mut self, pair: &str) -> Self {
        self.query.extend(
            pair.split('&')
                .filter(|pair| !pair.is_empty())
                .map(str::to_owned),
        );
        self
    }

    /// Sets a header, replacing an earlier value.
    pub(crate) fn header(mut self, name: &'static str, value: &str) -> Self {
        self.headers.retain(|(other, _)| *other != name);
        self.headers.push((name, value.to_owned()));
        self
    }

    pub(crate) fn about(mut self, object: &str) -> Self {
        object.clone_into(&mut self.object);
        self
    }

    pub(crate) fn body(mut self, content_type: &str, body: Body) -> Self {
        self.body = body;
        self.header("content-type", content_type)
    }

    pub(crate) fn json(self, value: Value) -> Self {
        self.body(JSON, Body::Value(value))
    }

    /// Whether success may change what the server stores.
    pub(crate) fn writes(&self) -> bool {
        self.method != "GET" && !self.query.iter().any(|pair| pair == "dryRun=All")
    }
}

pub(crate) const JSON: &str = "application/json";
pub(crate) const YAML: &str = "application/yaml";
pub(crate) const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";

/// A request body. Values are encoded as the content type says.
#[derive(Clone, Debug, Default)]
pub(crate) enum Body {
    #[default]
    None,
    Text(String),
    Value(Value),
    /// What a GET of the path returns, or else this value, with the step's edits applied.
    Current(Value),
}

/// When the response is read.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) enum Timing {
    #[default]
    Now,
    /// A watch that stays open during the following steps.
    Open,
    /// No request: the events of the open watch, up to that of the object which the previous step created.
    Collect(String),
}

/// The first bytes of a SHA-256, in hexadecimal.
pub(crate) fn digest(bytes: &[u8], length: usize) -> String {
    let hash = Sha256::digest(bytes);
    let digits: Vec<String> = hash[..length]
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect();
    digits.concat()
}
