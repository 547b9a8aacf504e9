//! The number of a release of Pintle.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The annotation of a Node with the release that it runs. Releases up to 0.1.2 do not set it.
pub(crate) const ANNOTATION: &str = "pintle.io/release";

/// Major, minor and patch number, ordered by age.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct Release([u32; 3]);

/// A text is not the number of a release.
#[derive(Debug, thiserror::Error)]
#[error("{0:?} is not the number of a release")]
pub(crate) struct InvalidRelease(String);

/// The named machine runs a release that this one cannot work beside.
#[derive(Debug, thiserror::Error)]
#[error("{0} runs a release before {oldest}: upgrade the cluster to {oldest} first, with the binary of that release", oldest = Release::OLDEST_PEER)]
pub(crate) struct TooOld(pub(crate) String);

impl Release {
    /// The last release that does not say what it is. Machines that are silent count as this one.
    pub(crate) const UNRECORDED: Self = Self([0, 1, 2]);
    /// The oldest release that can run beside this one, and that a machine can be upgraded from or go back to.
    pub(crate) const OLDEST_PEER: Self = Self([0, 1, 3]);
    /// The last release whose defaults put compatibility before safety.
    pub(crate) const BEFORE_SAFE_DEFAULTS: Self = Self([0, 1, 3]);

    /// That of this binary.
    pub(crate) fn own() -> Self {
        env!("CARGO_PKG_VERSION")
            .parse()
            .expect("the package has a plain version")
    }

    /// The release that a Node runs. The built-in runtime's version comes first, since every release reports that
    /// afresh, while an annotation outlasts a rollback.
    pub(crate) fn of_node(node: &Value) -> Option<Self> {
        let runtime = node["status"]["nodeInfo"]["containerRuntimeVersion"].as_str();
        let annotated = node["metadata"]["annotations"][ANNOTATION].as_str();
        let reported = runtime.and_then(|it| it.strip_prefix("pintle://"));
        reported.or(annotated)?.trim_matches('"').parse().ok()
    }

    /// Checks that a machine with this release can be in one cluster with this binary.
    pub(crate) fn check_peer(self, machine: impl fmt::Display) -> Result<(), TooOld> {
        match self < Self::OLDEST_PEER {
            true => Err(TooOld(machine.to_string())),
            false => Ok(()),
        }
    }
}

impl FromStr for Release {
    type Err = InvalidRelease;

    fn from_str(text: &str) -> Result<Self, InvalidRelease> {
        let number = text.split(['-', '+']).next().unwrap_or_default();
        let parts: Option<Vec<u32>> = number.split('.').map(|it| it.parse().ok()).collect();
        let parts = parts.and_then(|it| it.try_into().ok());
        parts
            .map(Self)
            .ok_or_else(|| InvalidRelease(text.to_owned()))
    }
}

impl TryFrom<String> for Release {
    type Error = InvalidRelease;

    fn try_from(text: String) -> Result<Self, InvalidRelease> {
        text.parse()
    }
}

impl From<Release> for String {
    fn from(release: Release) -> Self {
        release.to_string()
    }
}

impl fmt::Display for Release {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.0;
        write!(formatter, "{major}.{minor}.{patch}")
    }
}

#[test]
fn releases_are_ordered_by_their_numbers() {
    let release = |text: &str| text.parse::<Release>();
    assert!(release("0.1.10").unwrap() > release("0.1.9-rc.1").unwrap());
    assert!(Release::own().check_peer("one").is_ok());
    assert!(Release::UNRECORDED.check_peer("one").is_err());
    assert!(release("0.1").is_err() && release("v0.1.2").is_err());
}
