//! Continue tokens, in Kubernetes' format so that they work across API servers.

use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use serde::{Deserialize, Serialize};

use crate::fault::{Result, Status};

const VERSION: &str = "meta.k8s.io/v1";

/// Go's `RawURLEncoding`.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::URL_SAFE,
    GeneralPurposeConfig::new()
        .with_encode_padding(false)
        .with_decode_padding_mode(DecodePaddingMode::RequireNone)
        .with_decode_allow_trailing_bits(true),
);

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Token {
    v: String,
    /// The revision of the list; −1 for the current one.
    pub(super) rv: i64,
    /// The lowest key of the next page, within the collection.
    pub(super) start: String,
}

impl Token {
    /// The token of the page that follows the object with this key.
    pub(super) fn after(revision: i64, key: &str) -> String {
        Self::write(revision, &format!("{key}\0"))
    }

    pub(super) fn write(revision: i64, start: &str) -> String {
        let token = Self {
            v: VERSION.to_owned(),
            rv: revision,
            start: start.to_owned(),
        };
        BASE64.encode(serde_json::to_vec(&token).expect("a continue token always serializes"))
    }

    pub(super) fn read(text: &str) -> Result<Self> {
        Self::decode(text).map_err(|cause| {
            Status::bad_request(format!(
                "invalid continue token: continue key is not valid: {cause}"
            ))
        })
    }

    fn decode(text: &str) -> std::result::Result<Self, String> {
        let bytes = BASE64.decode(text).map_err(|_| {
            let at = text
                .bytes()
                .position(|byte| !(byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_')));
            format!(
                "illegal base64 data at input byte {}",
                at.unwrap_or(text.len().saturating_sub(1))
            )
        })?;
        // This parser has Go's messages.
        let json = api::wire::json::read_any(&bytes).map_err(|error| error.to_string())?;
        let mut token: Self =
            serde_json::from_value(json.value).map_err(|error| error.to_string())?;
        if token.v != VERSION {
            return Err(format!(
                "server does not recognize this encoded version {}",
                token.v
            ));
        }
        if token.rv == 0 {
            return Err(format!(
                "incorrect encoded start resourceVersion (version {VERSION})"
            ));
        }
        if token.start.is_empty() {
            return Err(format!("encoded start key empty (version {VERSION})"));
        }
        // Kubernetes' watch cache writes a leading slash.
        let key = token.start.strip_prefix('/').unwrap_or(&token.start);
        if !key.is_empty()
            && key
                .split('/')
                .any(|segment| matches!(segment, "" | "." | ".."))
        {
            return Err(token.start);
        }
        token.start = key.to_owned();
        Ok(token)
    }
}
