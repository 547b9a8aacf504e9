//! Masks for what differs between any two runs: times, IDs, addresses, hashes and generated names.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex::{Captures, Regex};

use crate::cache::Objects;
use crate::client::text;

static VOLATILE: LazyLock<Vec<(Regex, &str)>> = LazyLock::new(|| {
    let masks = [
        (r"2\d{3}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)", "<time>"),
        (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "<uid>"),
        (r"10\.244\.\d+\.\d+", "<pod-ip>"),
        (r"10\.96\.\d+\.\d+", "<cluster-ip>"),
        (r"/run/scenarios/ns\d{4}", "$$OUT"),
        (r"ns\d{4}", "$$NS"),
        // The Job of a CronJob.
        (r"-[23]\d{7}\b", "-<minute>"),
        // The alphabet of generated names has no vowels.
        (r"-[bcdfghj-np-tv-xz24-9]{5}\b", "-xxxxx"),
    ];
    let compile = |(pattern, mask)| {
        (
            Regex::new(&format!("(?-u){pattern}")).expect("the pattern is valid"),
            mask,
        )
    };
    masks.into_iter().map(compile).collect()
});

static SPACES: LazyLock<Regex> = LazyLock::new(|| Regex::new("  +").expect("the pattern is valid"));

/// One scenario's masks. It remembers template hashes, since Events outlive their objects.
#[derive(Default)]
pub(crate) struct Mask {
    revisions: BTreeMap<String, String>,
}

impl Mask {
    pub(crate) fn learn(&mut self, objects: &Objects) {
        for ((kind, name), object) in objects {
            let metadata = &object["metadata"];
            let (hash, revision) = match *kind {
                "ReplicaSet" => (
                    metadata["labels"]["pod-template-hash"].as_str(),
                    text(&metadata["annotations"]["deployment.kubernetes.io/revision"]).to_owned(),
                ),
                "ControllerRevision" => (name.rsplit('-').next(), object["revision"].to_string()),
                _ => continue,
            };
            if let Some(hash) = hash {
                self.revisions
                    .insert(hash.to_owned(), format!("rev{revision}"));
            }
        }
    }

    /// The masked text, on one line and without the double space that separates recorded facts.
    pub(crate) fn apply(&self, text: &str) -> String {
        let mut text = text.trim().replace('\n', " | ");
        for (hash, revision) in &self.revisions {
            text = text.replace(hash, revision);
        }
        for (pattern, mask) in VOLATILE.iter() {
            if let Cow::Owned(masked) = pattern.replace_all(&text, *mask) {
                text = masked;
            }
        }
        let count = |run: &Captures| format!("<{} spaces>", run[0].len());
        SPACES.replace_all(&text, count).into_owned()
    }
}
