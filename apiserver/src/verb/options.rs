//! Parsing and validation of `ListOptions` and `GetOptions`.

use api::selector::{LabelSelector, SelectorError, requirements};
use api::status::field::{Error, Path};

use crate::chain::query::Query;
use crate::fault::{Result, Status};

/// The `resourceVersion` semantics of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// The most recent revision (`resourceVersion` is unset).
    Latest,
    /// Any revision (`0`).
    Any,
    /// At least this revision.
    NotOlder(i64),
    /// Exactly this revision.
    Exact(i64),
}

/// `ListOptions`, for lists and watches.
#[derive(Clone, Debug)]
pub struct ListOptions {
    /// The required resource version; for a watch, its start.
    pub version: Version,
    /// The maximum number of items in one response; 0 for no limit.
    pub limit: usize,
    /// The continue token.
    pub next: String,
    /// The `labelSelector` parameter.
    pub labels: String,
    /// The `fieldSelector` parameter.
    pub fields: String,
    /// `allowWatchBookmarks`.
    pub bookmarks: bool,
    /// `sendInitialEvents`: the watch starts with the existing objects, followed by a bookmark.
    pub initial: Option<bool>,
    /// `timeoutSeconds`.
    pub timeout: Option<u64>,
}

impl ListOptions {
    /// Parses and validates the options.
    ///
    /// # Errors
    /// A value is invalid, or two conflict. The messages match Kubernetes.
    pub fn read(query: &Query, is_watch: bool) -> Result<Self> {
        let mut options = Self::validate(query, is_watch)?;
        options.version = options.parse_version(query, is_watch)?;
        Ok(options)
    }

    /// Everything but the resource version, whose errors Kubernetes reports last.
    pub(super) fn validate(query: &Query, is_watch: bool) -> Result<Self> {
        let timeout = query.number("timeoutSeconds")?;
        let limit = query.number("limit")?;
        let (labels, fields) = (query.text("labelSelector"), query.text("fieldSelector"));
        let syntax = |error: SelectorError| Status::bad_request(error.to_string());
        LabelSelector::parse(labels).map_err(syntax)?;
        requirements(fields).map_err(syntax)?;
        let (version, next) = (query.text("resourceVersion"), query.text("continue"));
        let mut matching = query.text("resourceVersionMatch");
        let mut initial = query
            .get("sendInitialEvents")
            .map(|_| query.flag("sendInitialEvents"));
        let mut causes = Vec::new();
        if is_watch {
            if initial.is_none() && matching.is_empty() && matches!(version, "" | "0") {
                (initial, matching) = (Some(true), "NotOlderThan");
            }
            check_watch(matching, next, initial, &mut causes);
        } else {
            check_list(matching, next, initial, version, &mut causes);
        }
        if !causes.is_empty() {
            return Err(Status::invalid("meta.k8s.io", "ListOptions", "", &causes));
        }
        Ok(Self {
            version: Version::Latest,
            limit: limit
                .and_then(|limit| usize::try_from(limit).ok())
                .unwrap_or(0),
            next: next.to_owned(),
            labels: labels.to_owned(),
            fields: fields.to_owned(),
            bookmarks: query.flag("allowWatchBookmarks"),
            initial,
            timeout: timeout.and_then(|seconds| u64::try_from(seconds).ok()),
        })
    }

    pub(super) fn parse_version(&self, query: &Query, is_watch: bool) -> Result<Version> {
        if is_watch {
            return get_version(query);
        }
        // A continue token has its own version, and `list` rejects any other.
        if !self.next.is_empty() && query.text("resourceVersion") != "0" {
            return Ok(Version::Latest);
        }
        Ok(
            match (stored_version(query)?, query.text("resourceVersionMatch")) {
                (Version::NotOlder(revision), "Exact") => Version::Exact(revision),
                // From before there was resourceVersionMatch: pages are of exactly that revision.
                (Version::NotOlder(revision), "") if self.limit > 0 => Version::Exact(revision),
                (version, _) => version,
            },
        )
    }
}

/// Parses the `resourceVersion` of a get.
///
/// # Errors
/// The resource version is invalid.
pub(crate) fn get_version(query: &Query) -> Result<Version> {
    version(query).map_err(|error| Status::bad_request(error.to_string()))
}

/// The same with the error of Kubernetes' storage layer.
pub(super) fn stored_version(query: &Query) -> Result<Version> {
    version(query)
        .map_err(|error| Status::bad_request(format!("invalid resource version: {error}")))
}

fn version(query: &Query) -> std::result::Result<Version, Error> {
    let text = query.text("resourceVersion");
    if text.is_empty() {
        return Ok(Version::Latest);
    }
    match gocompat::strconv::parse_uint::<i64>(text.as_bytes(), 10) {
        Ok(0) => Ok(Version::Any),
        Ok(revision) => Ok(Version::NotOlder(revision)),
        Err(error) => Err(Error::invalid(
            &Path::new("resourceVersion"),
            text,
            error.to_string(),
        )),
    }
}

const MATCH: Path<'static> = Path::new("resourceVersionMatch");

fn check_list(
    matching: &str,
    next: &str,
    initial: Option<bool>,
    version: &str,
    causes: &mut Vec<Error>,
) {
    if !matching.is_empty() {
        if version.is_empty() {
            let why = "resourceVersionMatch is forbidden unless resourceVersion is provided";
            causes.push(Error::forbidden(&MATCH, why));
        }
        if !next.is_empty() {
            let why = "resourceVersionMatch is forbidden when continue is provided";
            causes.push(Error::forbidden(&MATCH, why));
        }
        if !matches!(matching, "Exact" | "NotOlderThan") {
            causes.push(Error::not_supported(
                &MATCH,
                matching,
                ["Exact", "NotOlderThan", ""],
            ));
        }
        if matching == "Exact" && version == "0" {
            let why = "resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\"";
            causes.push(Error::forbidden(&MATCH, why));
        }
    }
    if initial.is_some() {
        let why = "sendInitialEvents is forbidden for list";
        causes.push(Error::forbidden(&Path::new("sendInitialEvents"), why));
    }
}

fn check_watch(matching: &str, next: &str, initial: Option<bool>, causes: &mut Vec<Error>) {
    if initial.is_some() && matching != "NotOlderThan" {
        let why = "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan";
        causes.push(Error::forbidden(&MATCH, why));
    }
    if !matching.is_empty() {
        if initial.is_none() {
            let why =
                "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided";
            causes.push(Error::forbidden(&MATCH, why));
        }
        if matching != "NotOlderThan" {
            causes.push(Error::not_supported(&MATCH, matching, ["NotOlderThan"]));
        }
        if !next.is_empty() {
            let why = "resourceVersionMatch is forbidden when continue is provided";
            causes.push(Error::forbidden(&MATCH, why));
        }
    }
}

#[cfg(test)]
mod tests;
