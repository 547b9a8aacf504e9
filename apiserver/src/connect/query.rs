//! Translates the query parameters of log, exec, attach and port-forward requests into the kubelet's.

use api::status::field::{Error, Path};
use form_urlencoded::Serializer;

use crate::chain::query::Query;
use crate::fault::{Result, Status};

/// Checks the options of a subresource, which Kubernetes does before it looks the pod up.
pub(super) fn check(query: &Query, subresource: &str, pod: &str) -> Result<()> {
    match subresource {
        "log" => log(query, pod).map(drop),
        "portforward" => {
            let mut ports = query.all("ports").flat_map(|ports| ports.split(','));
            let parsed = ports.try_for_each(|port| {
                gocompat::strconv::parse_uint::<u16>(port.as_bytes(), 10).map(drop)
            });
            parsed
                .map_err(|error| Status::bad_request(format!("cannot convert to []int32: {error}")))
        }
        _ => Ok(()),
    }
}

/// The query for a log.
///
/// # Errors
/// A numeric parameter is malformed or too small.
pub(super) fn log(query: &Query, pod: &str) -> Result<String> {
    let (since, tail, limit) = (
        query.number("sinceSeconds")?,
        query.number("tailLines")?,
        query.number("limitBytes")?,
    );
    let time = query.text("sinceTime");
    if !time.is_empty() {
        let checked = api::wire::check_time(time);
        checked.map_err(|error| Status::bad_request(error.to_string()))?;
    }
    let mut problems = Vec::new();
    // The feature gate PodLogsQuerySplitStreams is off.
    if query.get("stream").is_some() {
        problems.push(Error::forbidden(
            &Path::new("stream"),
            "may not be specified",
        ));
    }
    if let Some(lines) = tail.filter(|lines| *lines < 0) {
        let error = "must be greater than or equal to 0";
        problems.push(Error::invalid(&Path::new("tailLines"), lines, error));
    }
    if let Some(bytes) = limit.filter(|bytes| *bytes < 1) {
        let error = "must be greater than 0";
        problems.push(Error::invalid(&Path::new("limitBytes"), bytes, error));
    }
    match since {
        Some(_) if !time.is_empty() => {
            let error = "at most one of `sinceTime` or `sinceSeconds` may be specified";
            problems.push(Error::forbidden(&Path::new(""), error));
        }
        Some(seconds) if seconds < 1 => {
            let error = "must be greater than 0";
            problems.push(Error::invalid(&Path::new("sinceSeconds"), seconds, error));
        }
        _ => {}
    }
    if !problems.is_empty() {
        return Err(Status::invalid("", "PodLogOptions", pod, &problems));
    }
    let mut encoded = Serializer::new(String::new());
    // Sorted by name, as Go's `url.Values` are encoded.
    if query.flag("follow") {
        encoded.append_pair("follow", "true");
    }
    if let Some(bytes) = limit {
        encoded.append_pair("limitBytes", &bytes.to_string());
    }
    if query.flag("previous") {
        encoded.append_pair("previous", "true");
    }
    if let Some(seconds) = since {
        encoded.append_pair("sinceSeconds", &seconds.to_string());
    }
    if !time.is_empty() {
        encoded.append_pair("sinceTime", time);
    }
    if let Some(lines) = tail {
        encoded.append_pair("tailLines", &lines.to_string());
    }
    if query.flag("timestamps") {
        encoded.append_pair("timestamps", "true");
    }
    Ok(encoded.finish())
}

/// Builds the kubelet's query for exec or attach.
pub(super) fn run(query: &Query, part: &str) -> String {
    let mut encoded = Serializer::new(String::new());
    if part == "exec" {
        for word in query.all("command") {
            encoded.append_pair("command", word);
        }
    }
    // The kubelet's names for these parameters.
    let streams = [
        ("stderr", "error"),
        ("stdin", "input"),
        ("stdout", "output"),
        ("tty", "tty"),
    ];
    for (name, parameter) in streams {
        if query.flag(name) {
            encoded.append_pair(parameter, "1");
        }
    }
    encoded.finish()
}

/// The query of a port-forward request.
pub(super) fn ports(query: &Query) -> String {
    let mut encoded = Serializer::new(String::new());
    let ports: Vec<&str> = query.all("ports").collect();
    if !ports.is_empty() {
        encoded.append_pair("port", &ports.join(","));
    }
    encoded.finish()
}
