//! Parses the filters of routes. Users' text becomes a header or a path only through a type that validates it.

use http::uri::PathAndQuery;
use http::{HeaderName, HeaderValue, StatusCode};
use reconcile::call::{array, text};
use serde_json::Value;

use crate::filter::{Filters, HeaderChanges, PathChange, Redirect};

pub(super) fn parse(list: &[Value]) -> Result<Option<Box<Filters>>, String> {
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
            other => return Err(format!("filter {other} is not supported")),
        }
    }
    Ok((!list.is_empty()).then(|| Box::new(filters)))
}

fn headers(changes: &Value) -> Result<HeaderChanges, String> {
    let name = |text: &str| {
        let name = header_name(text)?;
        nginxcompat::value::header_name(text)
            .ok_or_else(|| format!("header {name} cannot be changed"))
    };
    let pair =
        |it: &Value| Ok::<_, String>((name(text(it, "/name"))?, header_value(text(it, "/value"))?));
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

fn redirect(redirect: &Value) -> Result<Redirect, String> {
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

fn path(change: &Value) -> Result<Option<PathChange>, String> {
    let checked = |field: &str| {
        let path = text(change, field);
        let is_valid = path.starts_with('/')
            && path
                .parse::<PathAndQuery>()
                .is_ok_and(|it| it.path() == path);
        match is_valid || path.is_empty() {
            true => Ok(path.to_owned()),
            false => Err(format!("invalid path {path:?}")),
        }
    };
    Ok(match text(change, "/type") {
        "" => None,
        "ReplaceFullPath" => Some(PathChange::Full(checked("/replaceFullPath")?)),
        "ReplacePrefixMatch" => Some(PathChange::Prefix(checked("/replacePrefixMatch")?)),
        other => return Err(format!("path modifier {other} is not supported")),
    })
}

pub(super) fn header_name(text: &str) -> Result<HeaderName, String> {
    text.parse()
        .map_err(|_| format!("invalid header name {text:?}"))
}

fn header_value(text: &str) -> Result<HeaderValue, String> {
    text.parse()
        .map_err(|_| format!("invalid header value {text:?}"))
}
