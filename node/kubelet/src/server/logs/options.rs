//! Parses `PodLogOptions` from a query string.

use http::StatusCode;
use jiff::Timestamp;

use super::super::exec::first;
use super::super::reply::Reply;

/// The `PodLogOptions` of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Options {
    pub(super) follow: bool,
    pub(super) previous: bool,
    pub(super) timestamps: bool,
    /// `tailLines`.
    pub(super) tail: Option<u64>,
    /// `limitBytes`: the maximum size of the response.
    pub(super) limit: Option<u64>,
    pub(super) since: Since,
    /// `stdout` or `stderr`; `None` for both.
    pub(super) stream: Option<&'static str>,
}

/// The start time: `sinceSeconds` or `sinceTime`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Since {
    #[default]
    Beginning,
    /// `sinceSeconds`.
    Seconds(i64),
    Time(Timestamp),
}

impl Since {
    /// The earliest timestamp to include.
    pub(super) fn at(self, now: Timestamp) -> Timestamp {
        match self {
            Self::Beginning => Timestamp::MIN,
            Self::Seconds(seconds) => {
                let span = jiff::SignedDuration::from_secs(seconds);
                now.checked_sub(span).unwrap_or(Timestamp::MIN)
            }
            Self::Time(time) => time,
        }
    }
}

impl Options {
    /// Parses and validates the options in a query string.
    pub(super) fn read(query: &str) -> Result<Self, Reply> {
        let undecodable = || Reply::bad(r#"{"message": "Unable to decode query."}"#);
        let invalid = || {
            let text = r#"{"message": "Invalid request."}"#;
            Reply::new(StatusCode::UNPROCESSABLE_ENTITY, text)
        };
        let number = |name: &str| match first(query, name) {
            None => Ok(None),
            Some(text) => text.parse::<i64>().map(Some).map_err(|_| undecodable()),
        };
        // As in Kubernetes' query conversion, any value that is not false is true.
        let flag = |name: &str| {
            first(query, name)
                .is_some_and(|text| !matches!(text.to_ascii_lowercase().as_str(), "false" | "0"))
        };
        let tail = match first(query, "tail").as_deref() {
            None | Some("") => number("tailLines")?,
            Some("all") => None,
            Some(_) => number("tail")?,
        };
        let at_least = |number: Option<i64>, minimum: i64| match number {
            Some(number) if number < minimum => Err(invalid()),
            number => Ok(number.and_then(|number| u64::try_from(number).ok())),
        };
        let seconds = number("sinceSeconds")?;
        let time = first(query, "sinceTime").filter(|time| !time.is_empty());
        let since = match (seconds, time) {
            (Some(_), Some(_)) => return Err(invalid()),
            (Some(seconds), None) if seconds < 1 => return Err(invalid()),
            (Some(seconds), None) => Since::Seconds(seconds),
            (None, Some(time)) => Since::Time(time.parse().map_err(|_| undecodable())?),
            (None, None) => Since::Beginning,
        };
        let stream = match first(query, "stream").as_deref() {
            None | Some("All") => None,
            Some("Stdout") => Some("stdout"),
            Some("Stderr") => Some("stderr"),
            Some(_) => return Err(invalid()),
        };
        if stream.is_some() && tail.is_some() {
            return Err(invalid());
        }
        Ok(Self {
            follow: flag("follow"),
            previous: flag("previous"),
            timestamps: flag("timestamps"),
            tail: at_least(tail, 0)?,
            limit: at_least(number("limitBytes")?, 1)?,
            since,
            stream,
        })
    }
}
