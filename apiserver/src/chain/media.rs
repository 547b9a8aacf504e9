//! Content negotiation: the `Content-Type` and `Accept` headers.

use crate::fault::{Result, Status};

/// The media types of watches.
pub(crate) const STREAMS: [&str; 2] = [
    "application/json;stream=watch",
    "application/vnd.kubernetes.protobuf;stream=watch",
];

/// An encoding of objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// `application/json`.
    Json,
    /// `application/yaml`.
    Yaml,
    /// `application/vnd.kubernetes.protobuf`.
    Protobuf,
}

impl Encoding {
    /// Its media type.
    #[must_use]
    pub(crate) fn media_type(self) -> &'static str {
        match self {
            Self::Json => "application/json",
            Self::Yaml => "application/yaml",
            Self::Protobuf => "application/vnd.kubernetes.protobuf",
        }
    }

    /// Returns the encoding of a media type without parameters.
    #[must_use]
    pub fn of(media_type: &str) -> Option<Self> {
        match media_type {
            "application/json" => Some(Self::Json),
            "application/yaml" => Some(Self::Yaml),
            "application/vnd.kubernetes.protobuf" => Some(Self::Protobuf),
            _ => None,
        }
    }
}

/// The conversion of a response (`as=` in `Accept`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// The object itself, not converted to a Table or metadata.
    Plain,
    /// `Table` of `meta.k8s.io` in this version.
    Table(&'static str),
    /// `PartialObjectMetadata`, or its list, in this version.
    Metadata(&'static str),
}

/// The negotiated encoding and form of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Accepted {
    /// The encoding of the response.
    pub encoding: Encoding,
    /// The conversion of the response.
    pub form: Form,
}

/// The kind that a client wants a response converted to: the `as`, `g` and `v` parameters of `Accept`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Target<'a> {
    pub(crate) group: &'a str,
    pub(crate) version: &'a str,
    pub(crate) kind: &'a str,
}

/// The clause of `Accept` that a response follows.
pub(crate) struct Choice<'a> {
    pub(crate) encoding: Encoding,
    pub(crate) target: Option<Target<'a>>,
    /// `pretty=1`.
    pub(crate) is_pretty: bool,
}

/// Negotiates an `Accept` header (several are joined by commas). Returns `None` if nothing is acceptable.
///
/// `protobuf` is whether the kind has a protobuf encoding, and `transforms` whether the response can be a Table or
/// metadata.
#[must_use]
pub fn accept(header: &str, protobuf: bool, transforms: bool) -> Option<Accepted> {
    accept_where(header, |accepted| {
        (protobuf || accepted.encoding != Encoding::Protobuf)
            && (transforms || accepted.form == Form::Plain)
    })
}

/// The most preferred encoding and form that `allows` accepts.
pub(crate) fn accept_where(header: &str, allows: impl Fn(Accepted) -> bool) -> Option<Accepted> {
    let choice = negotiate(header, |encoding, target| {
        accepted(encoding, target).is_some_and(&allows)
    })?;
    accepted(choice.encoding, choice.target)
}

/// Whether the preferred form of metadata is `PartialObjectMetadataList`.
pub(crate) fn wants_metadata_list(header: &str) -> bool {
    let is_metadata = |accepted: Accepted| matches!(accepted.form, Form::Metadata(_));
    let choice = negotiate(header, |encoding, target| {
        accepted(encoding, target).is_some_and(is_metadata)
    });
    choice
        .and_then(|choice| choice.target)
        .is_some_and(|target| target.kind.ends_with("List"))
}

/// The most preferred encoding and conversion that `allows` accepts. Among equal qualities, specific types come first.
pub(crate) fn negotiate<'a>(
    header: &'a str,
    allows: impl Fn(Encoding, Option<Target<'a>>) -> bool,
) -> Option<Choice<'a>> {
    let header = if header.trim().is_empty() {
        "*/*"
    } else {
        header
    };
    let mut best: Option<((u32, usize), Choice<'a>)> = None;
    for clause in header.split(',').map(Clause::parse) {
        let rank = (
            clause.quality,
            2_usize.saturating_sub(clause.media.matches('*').count()),
        );
        let is_wildcard = matches!(clause.media, "*" | "*/*" | "application/*");
        let fits = |encoding: &Encoding| {
            (is_wildcard || encoding.media_type() == clause.media)
                && (clause.stream.is_empty()
                    || (clause.stream == "watch" && *encoding != Encoding::Yaml))
                && allows(*encoding, clause.target)
        };
        if best.as_ref().is_none_or(|(best, _)| rank > *best)
            && let Some(encoding) = [Encoding::Json, Encoding::Yaml, Encoding::Protobuf]
                .into_iter()
                .find(fits)
        {
            best = Some((
                rank,
                Choice {
                    encoding,
                    target: clause.target,
                    is_pretty: clause.is_pretty,
                },
            ));
        }
    }
    best.map(|(_, choice)| choice)
}

/// Whether a header names one of these media types, with any parameters.
pub(crate) fn lists_any(header: &str, types: &[&str]) -> bool {
    let mut listed = header
        .split(',')
        .filter_map(|clause| clause.split(';').next());
    listed.any(|media| types.contains(&media.trim()))
}

/// The check of `Accept` by Kubernetes' router of built-in paths. It precedes negotiation, and knows only `*/*`.
pub(crate) fn check_route(header: &str, types: &[&str], streams: &[&str]) -> Result<()> {
    if header.is_empty() || lists_any(header, types) || lists_any(header, &["*/*"]) {
        return Ok(());
    }
    let available = [types, streams].concat().join(", ");
    let message = format!("406: Not Acceptable\n\nAvailable representations: {available}");
    Err(Status::generic(406, "", "", "", "", &message, 0))
}

fn accepted(encoding: Encoding, target: Option<Target<'_>>) -> Option<Accepted> {
    let form = match target {
        None => Form::Plain,
        Some(Target {
            group: "meta.k8s.io",
            version,
            kind,
        }) => {
            let version = ["v1", "v1beta1"]
                .into_iter()
                .find(|known| *known == version)?;
            match kind {
                "Table" if encoding != Encoding::Protobuf => Form::Table(version),
                "PartialObjectMetadata" | "PartialObjectMetadataList" => Form::Metadata(version),
                _ => return None,
            }
        }
        Some(_) => return None,
    };
    Some(Accepted { encoding, form })
}

/// One clause of `Accept`.
#[derive(Default)]
struct Clause<'a> {
    media: &'a str,
    /// The `q` parameter, in thousandths.
    quality: u32,
    target: Option<Target<'a>>,
    stream: &'a str,
    is_pretty: bool,
}

impl<'a> Clause<'a> {
    fn parse(text: &'a str) -> Self {
        let mut parts = text.split(';').map(str::trim);
        let mut clause = Self {
            media: parts.next().unwrap_or_default(),
            quality: 1000,
            ..Self::default()
        };
        for (key, value) in parts.filter_map(|part| part.split_once('=')) {
            let value = value.trim().trim_matches('"');
            match key.trim() {
                "q" => clause.quality = (value.parse().unwrap_or(0.0_f32) * 1000.0) as u32,
                "as" => clause.target.get_or_insert_default().kind = value,
                "g" => clause.target.get_or_insert_default().group = value,
                "v" => clause.target.get_or_insert_default().version = value,
                "stream" => clause.stream = value,
                "pretty" => clause.is_pretty = value == "1",
                _ => {}
            }
        }
        clause
    }
}

#[cfg(test)]
mod tests;
