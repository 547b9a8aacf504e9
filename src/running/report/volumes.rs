//! The last backup of each claim, or why it has none, for `pintle status`.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::operations::volume_backup::coverage::{Covered, Verdict};

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct VolumeState {
    name: String,
    pub(crate) claim: String,
    /// Empty if it is not backed up.
    pub(crate) node: String,
    pub(crate) last_backup: Option<String>,
    /// Its repository.
    location: Option<String>,
    /// Why it has no recent and sound backup.
    pub(crate) reason: Option<String>,
}

impl VolumeState {
    pub(super) fn of(volume: Covered) -> Self {
        let reason = match &volume.verdict {
            Verdict::Current => None,
            verdict => Some(
                verdict
                    .problem()
                    .map_or_else(|| verdict.to_string(), str::to_owned),
            ),
        };
        Self {
            name: volume.record.persistent_volume,
            claim: volume.record.claim,
            node: volume.source.map(|it| it.0).unwrap_or_default(),
            last_backup: volume.last_backup.map(|it| it.to_string()),
            location: volume.place,
            reason,
        }
    }
}

/// One problem for each cause, with its claims.
pub(super) fn problems(volumes: &[Covered]) -> Vec<String> {
    let mut causes = BTreeMap::<String, Vec<&str>>::new();
    for volume in volumes
        .iter()
        .filter(|it| !it.is_released && it.verdict.problem().is_some())
    {
        causes
            .entry(volume.verdict.to_string())
            .or_default()
            .push(&volume.record.claim);
    }
    let problem = |(cause, claims): (String, Vec<&str>)| {
        format!("the backup of {}: {cause}", claims.join(", "))
    };
    causes.into_iter().map(problem).collect()
}
