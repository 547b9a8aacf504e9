//! Parses the query string and form body of a v2 request, as Go's `ParseForm` does.

#[cfg(test)]
mod tests;

use axum::http::{Method, Uri};

use crate::http::percent::decode_field;

/// The API knows about fifteen.
const FIELDS_MAX: usize = 1000;

/// Why a form cannot be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("invalid semicolon separator in query")]
    Semicolon,
    #[error("the form has more than {max} fields", max = FIELDS_MAX)]
    TooManyFields,
    #[error(transparent)]
    Escape(#[from] gocompat::url::Problem),
}

/// Form fields; the first of duplicate names wins.
#[derive(Debug, Default)]
pub(super) struct Form(Vec<(String, String)>);

impl Form {
    /// Parses the query, and a form body if the method allows one.
    ///
    /// # Errors
    /// The input is malformed; the message is Go's.
    pub(super) fn read(method: &Method, uri: &Uri, kind: &str, body: &[u8]) -> Result<Self, Error> {
        let mut form = Self::default();
        let has_body = [Method::POST, Method::PUT, Method::PATCH].contains(method);
        if has_body && kind == "application/x-www-form-urlencoded" {
            form.add(body)?;
        }
        form.add(uri.query().unwrap_or_default().as_bytes())?;
        Ok(form)
    }

    fn add(&mut self, text: &[u8]) -> Result<(), Error> {
        for pair in text.split(|byte| *byte == b'&') {
            if pair.contains(&b';') {
                return Err(Error::Semicolon);
            }
            if pair.is_empty() {
                continue;
            }
            if self.0.len() == FIELDS_MAX {
                return Err(Error::TooManyFields);
            }
            let equals = pair.iter().position(|byte| *byte == b'=');
            let (name, value) = match equals {
                Some(at) => (&pair[..at], &pair[at + 1..]),
                None => (pair, &[][..]),
            };
            let pair = (decode_field(name)?, decode_field(value)?);
            self.0.push(pair);
        }
        Ok(())
    }

    /// Returns a field's value, if present.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        let found = self.0.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value.as_str())
    }

    /// Parses a number; zero if absent.
    pub(super) fn number(&self, name: &str) -> Result<u64, ()> {
        let Some(text) = self.get(name) else {
            return Ok(0);
        };
        if !text.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(());
        }
        text.parse().map_err(|_| ())
    }

    /// Parses a boolean as Go does; false if absent.
    pub(super) fn flag(&self, name: &str) -> Result<bool, ()> {
        match self.get(name) {
            None => Ok(false),
            Some(text) => gocompat::strconv::parse_bool(text.as_bytes()).map_err(drop),
        }
    }
}
