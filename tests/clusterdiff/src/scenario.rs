//! Scenarios, and the files that they are read from.

mod random;

use std::fs;
use std::path::Path;

use anyhow::{Context, bail, ensure};
use serde::Deserialize;
use serde_json::{Map, Value, from_value};

use crate::kinds;
use crate::pattern::glob;

/// The directory of the scenarios, the recording and the deliberate differences.
pub(crate) const ROOT: &str = env!("CARGO_MANIFEST_DIR");

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Scenario {
    #[serde(skip)]
    pub(crate) topic: String,
    #[serde(skip)]
    pub(crate) name: String,
    pub(crate) nodes: Option<u8>,
    pub(crate) ignore: Vec<String>,
    pub(crate) messages: bool,
    pub(crate) exclusive: bool,
    pub(crate) disk: Option<String>,
    pub(crate) gate: bool,
    pub(crate) steps: Vec<Step>,
}

#[derive(Deserialize)]
#[serde(try_from = "Map<String, Value>")]
pub(crate) enum Step {
    Write(Verb, String, Request),
    Wait(Vec<String>),
    Check(Vec<String>),
    Sleep(u64),
    Host(String),
    Fault(Fault),
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Verb {
    Create,
    Patch,
    Delete,
    Evict,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Request {
    pub(crate) subresource: Option<String>,
    pub(crate) patch_type: Option<String>,
    #[serde(rename = "where")]
    pub(crate) condition: Option<String>,
    pub(crate) limit: Option<usize>,
    pub(crate) code: Option<u16>,
    pub(crate) optional: bool,
    #[serde(flatten)]
    pub(crate) body: Map<String, Value>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    Stop(Component),
    Start(Component),
}

#[derive(Clone, Copy, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Component {
    /// The real store, which outlives a stop of the control plane.
    #[serde(skip)]
    Etcd,
    ControlPlane,
    Runtime,
    Kubelet,
    Network,
}

/// The scenarios of the topics that these patterns can match; of all, if there is none.
pub(crate) fn load(patterns: &[String]) -> anyhow::Result<Vec<Scenario>> {
    let mut scenarios = random::scenarios()?;
    for entry in fs::read_dir(Path::new(ROOT).join("scenarios"))? {
        let path = entry?.path();
        let topic = path.file_stem().unwrap_or_default().to_string_lossy();
        let mut topics = patterns.iter().filter_map(|it| it.split('/').next());
        if patterns.is_empty() || topics.any(|it| glob(it, &topic)) {
            let parsed = parse_topic(&topic, &fs::read_to_string(&path)?);
            scenarios.extend(parsed.with_context(|| format!("failed to read {}", path.display()))?);
        }
    }
    scenarios.sort_by_key(Scenario::id);
    Ok(scenarios)
}

impl Scenario {
    pub(crate) fn parse(topic: &str, name: &str, value: Value) -> anyhow::Result<Self> {
        let mut scenario: Self =
            from_value(value).with_context(|| format!("invalid scenario {name}"))?;
        ensure!(scenario.checks() > 0, "{name} has no check");
        if scenario.nodes.is_none() {
            // The real node is shared, so another scenario can make a first attempt fail.
            scenario.ignore.push("events.*.FailedScheduling".to_owned());
        }
        Ok(Self {
            topic: topic.to_owned(),
            name: name.to_owned(),
            ..scenario
        })
    }

    pub(crate) fn id(&self) -> String {
        format!("{}/{}", self.topic, self.name)
    }

    pub(crate) fn is_named(&self, pattern: &str) -> bool {
        glob(pattern, &self.topic) || glob(pattern, &self.id())
    }

    pub(crate) fn checks(&self) -> usize {
        self.steps
            .iter()
            .filter(|it| matches!(it, Step::Check(_)))
            .count()
    }

    pub(crate) fn faults(&self) -> Vec<Fault> {
        let fault = |step: &Step| match step {
            Step::Fault(fault) => Some(*fault),
            _ => None,
        };
        self.steps.iter().filter_map(fault).collect()
    }
}

impl TryFrom<Map<String, Value>> for Step {
    type Error = anyhow::Error;

    fn try_from(mut fields: Map<String, Value>) -> anyhow::Result<Self> {
        for (key, verb) in [
            ("create", Verb::Create),
            ("patch", Verb::Patch),
            ("delete", Verb::Delete),
            ("evict", Verb::Evict),
        ] {
            if let Some(target) = fields.remove(key) {
                let target: String = from_value(target)?;
                kinds::parse(&target)?;
                return Ok(Self::Write(verb, target, from_value(fields.into())?));
            }
        }
        ensure!(
            fields.len() <= 1,
            "several steps in one: {}",
            Value::from(fields)
        );
        let (key, value) = fields.into_iter().next().context("empty step")?;
        let patterns = |value| match value {
            Value::String(one) => Ok(vec![one]),
            list => from_value(list),
        };
        Ok(match key.as_str() {
            "wait" => Self::Wait(patterns(value)?),
            "check" => Self::Check(patterns(value)?),
            "sleep" => Self::Sleep(from_value(value)?),
            "host" => Self::Host(from_value(value)?),
            "stop" => Self::Fault(Fault::Stop(from_value(value)?)),
            "start" => Self::Fault(Fault::Start(from_value(value)?)),
            _ => bail!("unknown step {key}"),
        })
    }
}

fn parse_topic(topic: &str, text: &str) -> anyhow::Result<Vec<Scenario>> {
    let mut yaml: serde_norway::Value = serde_norway::from_str(text)?;
    yaml.apply_merge()?;
    let entries: Map<String, Value> = serde_norway::from_value(yaml)?;
    let entries = entries
        .into_iter()
        .filter(|(name, _)| !name.starts_with('.'));
    entries
        .map(|(name, value)| Scenario::parse(topic, &name, value))
        .collect()
}
