//! Parses the filters of routes. Users' text becomes a header or a path only through a type that validates it.

use http::uri::PathAndQuery;
use http::{HeaderName, HeaderValue, StatusCode};
use reconcile::call::{array, text};
use serde_json::Value;

use crate::filter::{Filters, HeaderChanges, PathChange, Redirect};
use crate::regexes;

/// Why a rule of a route is refused.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RuleError {
    #[error("{0} is not supported")]
    Field(&'static str),
    /// A kind of thing, and its type.
    #[error("{0} {1} is not supported")]
    Unsupported(&'static str, String),
    /// A kind of value, and its text.
    #[error("invalid {0} {1:?}")]
    Invalid(&'static str, String),
    #[error("header {0} cannot be changed")]
    FixedHeader(HeaderName),
    #[error(transparent)]
    Regex(#[from] regexes::Error),
}

pub(super) fn parse(list: &[Value]) -> Result<Option<Box<Filters>>, RuleError> {
    let mut filters = Filters::default();
    for filter in list {
        match text(filter, "/type") {
            "RequestHeaderModifier" => {
                filters.request_headers = headers(&filter["requestHeaderModifier"])?
            }
            "ResponseHeaderModifier" => {
                filters.response_headers = headers(&filter["responseHeaderModifier"])?
            }
            "RequestRedirect" => filters.redirect = Some(redirect(&filter["requestRedirect"])?),
            "URLRewrite" => {
                let rewrite = &filter["urlRewrite"];
                filters.host = rewrite["hostname"].as_str().map(header_value).transpose()?;
                filters.path = path(&rewrite["path"])?;
            }
            other => return Err(RuleError::Unsupported("filter", other.to_owned())),
        }
    }
    Ok((!list.is_empty()).then(|| Box::new(filters)))
}

fn headers(changes: &Value) -> Result<HeaderChanges, RuleError> {
    let name = |text: &str| {
        let name = header_name(text)?;
        nginxcompat::value::header_name(text).ok_or(RuleError::FixedHeader(name))
    };
    let pair = |it: &Value| {
        Ok::<_, RuleError>((name(text(it, "/name"))?, header_value(text(it, "/value"))?))
    };
    Ok(HeaderChanges {
        set: array(changes, "/set")
            .iter()
            .map(pair)
            .collect::<Result<_, _>>()?,
        add: array(changes, "/add")
            .iter()
            .map(pair)
            .collect::<Result<_, _>>()?,
        remove: array(changes, "/remove")
            .iter()
            .map(|it| name(text(it, "")))
            .collect::<Result<_, _>>()?,
    })
}

fn redirect(redirect: &Value) -> Result<Redirect, RuleError> {
    let number = |field: &str| {
        redirect[field]
            .as_u64()
            .and_then(|it| u16::try_from(it).ok())
    };
    let status = number("statusCode").and_then(|it| StatusCode::from_u16(it).ok());
    Ok(Redirect {
        status: status.unwrap_or(StatusCode::FOUND),
        is_https: redirect["scheme"].as_str().map(|it| it == "https"),
        host: redirect["hostname"].as_str().map(str::to_owned),
        port: number("port"),
        path: path(&redirect["path"])?,
    })
}

fn path(change: &Value) -> Result<Option<PathChange>, RuleError> {
    let checked = |field: &str| {
        let path = text(change, field);
        let is_valid = path.starts_with('/')
            && path
                .parse::<PathAndQuery>()
                .is_ok_and(|it| it.path() == path);
        match is_valid || path.is_empty() {
            true => Ok(path.to_owned()),
            false => Err(RuleError::Invalid("path", path.to_owned())),
        }
    };
    Ok(match text(change, "/type") {
        "" => None,
        "ReplaceFullPath" => Some(PathChange::Full(checked("/replaceFullPath")?)),
        "ReplacePrefixMatch" => Some(PathChange::Prefix(checked("/replacePrefixMatch")?)),
        other => return Err(RuleError::Unsupported("path modifier", other.to_owned())),
    })
}

pub(super) fn header_name(text: &str) -> Result<HeaderName, RuleError> {
    text.parse()
        .map_err(|_| RuleError::Invalid("header name", text.to_owned()))
}

fn header_value(text: &str) -> Result<HeaderValue, RuleError> {
    text.parse()
        .map_err(|_| RuleError::Invalid("header value", text.to_owned()))
}
