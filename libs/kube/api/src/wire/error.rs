//! Codec errors. Those of JSON and YAML reach clients and match Kubernetes' exactly.

/// Why an object cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// Malformed JSON.
    #[error("{0}")]
    Syntax(String),
    /// Malformed YAML.
    #[error("{0}")]
    Yaml(String),
    /// A value has the wrong type, or is invalid for its type.
    #[error("{0}")]
    Value(String),
    /// A malformed protobuf message.
    #[error("{0}")]
    Protobuf(String),
}

/// Why a tree has no protobuf form.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// A value does not match its field's type: the tree is not canonical.
    #[error("{field}: cannot encode {found} as {wanted}")]
    Mismatch {
        /// The field's JSON name.
        field: String,
        /// The type of the value that was found.
        found: &'static str,
        /// The expected type.
        wanted: &'static str,
    },
    /// The tree nests deeper than [`super::MAX_NESTING`].
    #[error("exceeded max depth")]
    Depth,
}
