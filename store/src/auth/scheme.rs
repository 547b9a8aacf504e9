//! Parses `--auth-token`: the token type and its options.

use super::{Jwt, OptionsError};

/// The token type selected by `--auth-token`.
#[derive(Debug)]
pub enum Scheme {
    /// Random tokens that members keep in memory until they are idle for their TTL.
    Simple,
    /// Self-contained JWT tokens.
    Jwt(Box<Jwt>),
    /// No tokens: only client certificates authenticate users.
    None,
}

impl Scheme {
    /// Reads the flag, and the files that it names.
    ///
    /// # Errors
    /// An option or key file is invalid.
    pub fn parse(text: &str) -> Result<Self, OptionsError> {
        let mut parts = text.split(',');
        let kind = parts.next().unwrap_or_default();
        let mut options: Vec<(&str, &str)> = Vec::new();
        for part in parts {
            let pair = part.split_once('=');
            let pair = pair.filter(|(_, value)| !value.contains('='));
            let is_new = |(name, _): &(&str, &str)| options.iter().all(|(own, _)| own != name);
            let Some(pair) = pair.filter(is_new) else {
                tracing::error!(option = text, "invalid token option");
                return Err(OptionsError::Invalid);
            };
            options.push(pair);
        }
        match kind {
            "simple" => {
                tracing::warn!("simple token is not cryptographically signed");
                Ok(Self::Simple)
            }
            "jwt" => Ok(Self::Jwt(Box::new(Jwt::new(&options)?))),
            "" => Ok(Self::None),
            other => {
                tracing::warn!("type" = other, error = %OptionsError::Invalid, "unknown token type");
                Err(OptionsError::Invalid)
            }
        }
    }
}
