//! Peer handshake metadata (cluster ID, member IDs, versions) on every call, and the reasons for rejecting a call.

use http::{HeaderMap, HeaderName, HeaderValue, Request};
use tonic::{Code, Status};

use super::Settings;
use super::kind::Kind;
use crate::version;

const CLUSTER_ID: HeaderName = HeaderName::from_static("x-etcd-cluster-id");
const FROM: HeaderName = HeaderName::from_static("x-server-from");
const TO: HeaderName = HeaderName::from_static("x-raft-to");
const VERSION: HeaderName = HeaderName::from_static("x-server-version");
const MIN_CLUSTER: HeaderName = HeaderName::from_static("x-min-cluster-version");
const URLS: HeaderName = HeaderName::from_static("x-peerurls");
const STREAM: HeaderName = HeaderName::from_static("x-pintle-stream");

/// The version assumed for a peer that sends none, as in etcd.
const VERSION_UNKNOWN: &str = "2.0.0";

/// The metadata that identifies a calling peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Handshake {
    pub(super) cluster_id: u64,
    pub(super) from: u64,
    pub(super) to: u64,
    pub(super) version: String,
    pub(super) min_cluster: String,
    pub(super) urls: Vec<String>,
    pub(super) kind: Kind,
}

/// Why a peer's call is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub(crate) enum Rejection {
    /// The caller belongs to another cluster.
    #[error("cluster ID mismatch")]
    ClusterIdMismatch,
    /// The call is addressed to another member ID, so peer URLs are misconfigured.
    #[error("to field mismatch")]
    ToMismatch,
    /// The versions are incompatible.
    #[error("incompatible version")]
    IncompatibleVersion,
    /// The caller was removed from the cluster.
    #[error("the member has been permanently removed from the cluster")]
    Removed,
    /// The metadata is missing or cannot be read.
    #[error("invalid from")]
    InvalidFrom,
}

/// Whether a request opens a peer's append stream.
pub(crate) fn brings_entries<B>(request: &Request<B>) -> bool {
    request.uri().path() == "/pintle.peer.v1.Peer/Messages"
        && Kind::parse(text(request.headers(), &STREAM)) == Kind::Append
}

impl Rejection {
    const ALL: [Self; 5] = [
        Self::ClusterIdMismatch,
        Self::ToMismatch,
        Self::IncompatibleVersion,
        Self::Removed,
        Self::InvalidFrom,
    ];

    fn code(self) -> Code {
        match self {
            Self::ClusterIdMismatch | Self::ToMismatch | Self::IncompatibleVersion => {
                Code::FailedPrecondition
            }
            Self::Removed => Code::PermissionDenied,
            Self::InvalidFrom => Code::InvalidArgument,
        }
    }

    /// Returns the status for the caller, which identifies the rejecting side.
    pub(super) fn status(self, own: &Settings) -> Status {
        let mut status = Status::new(self.code(), self.to_string());
        let cluster_id = hex(own.cluster_id);
        status
            .metadata_mut()
            .as_mut()
            .insert(CLUSTER_ID, cluster_id);
        status
    }

    /// Parses a peer's rejection and its cluster ID.
    pub(super) fn of(status: &Status) -> Option<(Self, String)> {
        let rejection = Self::ALL.into_iter().find(|rejection| {
            rejection.code() == status.code() && rejection.to_string() == status.message()
        })?;
        let cluster_id = text(status.metadata().as_ref(), &CLUSTER_ID);
        Some((rejection, cluster_id.unwrap_or_default().to_owned()))
    }
}

impl Handshake {
    /// Builds this member's handshake for a peer.
    pub(super) fn new(own: &Settings, urls: Vec<String>, to: u64, kind: Kind) -> Self {
        Self {
            cluster_id: own.cluster_id,
            from: own.member_id,
            to,
            version: version::SERVER.to_owned(),
            min_cluster: version::MIN_CLUSTER.to_owned(),
            urls,
            kind,
        }
    }

    pub(super) fn write(&self, headers: &mut HeaderMap) {
        headers.insert(CLUSTER_ID, hex(self.cluster_id));
        headers.insert(FROM, hex(self.from));
        headers.insert(TO, hex(self.to));
        headers.insert(STREAM, HeaderValue::from_static(self.kind.as_str()));
        let urls = self.urls.join(",");
        for (name, value) in [
            (VERSION, &self.version),
            (MIN_CLUSTER, &self.min_cluster),
            (URLS, &urls),
        ] {
            // A URL that is not a valid header value is omitted, rather than failing the connection.
            if let Ok(value) = HeaderValue::from_str(value) {
                headers.insert(name, value);
            }
        }
    }

    /// Parses a caller's handshake.
    ///
    /// # Errors
    /// A required header is missing or malformed.
    pub(super) fn read(headers: &HeaderMap) -> Result<Self, Rejection> {
        let number = |name| {
            let number = text(headers, &name).and_then(|text| u64::from_str_radix(text, 16).ok());
            number.ok_or(Rejection::InvalidFrom)
        };
        let urls = text(headers, &URLS).unwrap_or_default();
        let urls = urls.split(',').filter(|url| !url.is_empty());
        let version = |name| text(headers, &name).unwrap_or(VERSION_UNKNOWN).to_owned();
        Ok(Self {
            cluster_id: number(CLUSTER_ID)?,
            from: number(FROM)?,
            to: number(TO)?,
            version: version(VERSION),
            min_cluster: version(MIN_CLUSTER),
            urls: urls.map(str::to_owned).collect(),
            kind: Kind::parse(text(headers, &STREAM)),
        })
    }

    /// Validates the caller, in the order of etcd's checks.
    ///
    /// # Errors
    /// The reason for the rejection.
    pub(super) fn check(&self, own: &Settings, is_removed: bool) -> Result<(), Rejection> {
        let (theirs, ours) = (minor(&self.version), minor(version::SERVER));
        if theirs < minor(version::MIN_CLUSTER) || minor(&self.min_cluster) > ours {
            return Err(Rejection::IncompatibleVersion);
        }
        if self.cluster_id != own.cluster_id {
            return Err(Rejection::ClusterIdMismatch);
        }
        if is_removed {
            return Err(Rejection::Removed);
        }
        if self.to != own.member_id {
            return Err(Rejection::ToMismatch);
        }
        // 0 is Raft's invalid ID, and a member never calls itself.
        if self.from == 0 || self.from == own.member_id {
            return Err(Rejection::InvalidFrom);
        }
        Ok(())
    }
}

/// Parses the major and minor version; an invalid one sorts before all others.
fn minor(version: &str) -> (u64, u64) {
    let mut parts = version.split('.').map(|part| part.parse().unwrap_or(0));
    (parts.next().unwrap_or(0), parts.next().unwrap_or(0))
}

fn hex(id: u64) -> HeaderValue {
    // Digits are always fine in a header.
    HeaderValue::from_str(&format!("{id:x}")).unwrap_or(HeaderValue::from_static("0"))
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

#[cfg(test)]
mod tests;
