//! The recording: the facts of each check on the real cluster, in one file per topic.
//!
//! ```text
//! == scenario
//! -- check 1
//! Pod/a  count=1  phase=Running        the facts directly below a path
//! -- check 2                           only the lines that changed
//! -  Pod/a                             the lines that went
//! ```

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::Context;

use crate::pattern::Facts;
use crate::scenario::{ROOT, Scenario};

/// The checks of each scenario of a topic.
pub(crate) type Recording = BTreeMap<String, Vec<Facts>>;

const SEPARATOR: &str = "  ";

pub(crate) fn read(topic: &str) -> anyhow::Result<Recording> {
    let path = path(topic);
    if !path.exists() {
        return Ok(Recording::new());
    }
    parse(&fs::read_to_string(&path)?).with_context(|| format!("{} is malformed", path.display()))
}

/// Replaces one scenario's checks. Other processes may read and record the same topic meanwhile.
pub(crate) fn update(scenario: &Scenario, checks: Vec<Facts>) -> anyhow::Result<()> {
    let lock = File::open(ROOT)?;
    lock.lock()?;
    let mut recording = read(&scenario.topic)?;
    recording.insert(scenario.name.clone(), checks);
    let path = path(&scenario.topic);
    fs::write(path.with_extension("new"), format(&recording))?;
    Ok(fs::rename(path.with_extension("new"), path)?)
}

pub(crate) fn format(recording: &Recording) -> String {
    let mut output = Vec::new();
    for (name, checks) in recording {
        output.push(format!("== {name}"));
        let mut previous = BTreeMap::new();
        for (index, facts) in checks.iter().enumerate() {
            output.push(format!("-- check {}", index + 1));
            let current = lines(facts);
            for (parent, line) in &current {
                if previous.remove(parent).as_ref() != Some(line) {
                    output.push(format!("{parent}{line}"));
                }
            }
            if !previous.is_empty() {
                output.push(
                    ["-"]
                        .into_iter()
                        .chain(previous.into_keys())
                        .collect::<Vec<_>>()
                        .join(SEPARATOR),
                );
            }
            previous = current;
        }
        output.push(String::new());
    }
    output.join("\n")
}

pub(crate) fn parse(text: &str) -> Option<Recording> {
    let mut scenarios: Vec<(String, Vec<Facts>)> = Vec::new();
    let mut lines = BTreeMap::new();
    for block in format!("\n{text}").split("\n== ").skip(1) {
        let mut blocks = block.split("\n-- check ");
        let (name, mut checks) = (blocks.next()?.to_owned(), Vec::new());
        lines.clear();
        for check in blocks {
            for line in check.lines().skip(1) {
                match line.split_once(SEPARATOR)? {
                    ("-", gone) => lines
                        .retain(|parent: &String, _| gone.split(SEPARATOR).all(|it| it != parent)),
                    (parent, fields) => drop(lines.insert(parent.to_owned(), fields.to_owned())),
                }
            }
            let mut facts = Facts::new();
            for (parent, fields) in &lines {
                for field in fields.split(SEPARATOR) {
                    let (key, value) = field.split_once('=')?;
                    facts.insert(format!("{parent}.{key}"), value.to_owned());
                }
            }
            checks.push(facts);
        }
        scenarios.push((name, checks));
    }
    Some(scenarios.into_iter().collect())
}

/// Groups facts by the first segments of their paths: the object, its section, and the container.
fn lines(facts: &Facts) -> BTreeMap<&str, String> {
    let mut lines = BTreeMap::<_, String>::new();
    for (path, value) in facts {
        let depth = match path.split('.').collect::<Vec<_>>()[..] {
            [_, "containers", _, "state" | "lastState", ..] => 5,
            [_, "containers", ..] | [_, "spec", "template", ..] => 3,
            [_, "metadata", "ownerReferences", ..] => 4,
            [_, "metadata", ..] => 3,
            [_, "hostIPs" | "podIPs", ..] => 1,
            _ => 2,
        };
        let (dot, _) = path
            .match_indices('.')
            .take(depth)
            .last()
            .expect("a path has a subject and a field");
        *lines.entry(&path[..dot]).or_default() +=
            &format!("{SEPARATOR}{}={value}", &path[dot + 1..]);
    }
    lines
}

fn path(topic: &str) -> PathBuf {
    Path::new(ROOT).join(format!("recording/{topic}.txt"))
}
