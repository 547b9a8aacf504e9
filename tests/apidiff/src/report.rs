//! The report: differences grouped by signature, each with its smallest example.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

use serde_json::Value;

use crate::compare::{Comparison, Difference};
use crate::episode::{Body, Episode, Step};

#[derive(Default)]
pub(crate) struct Report {
    groups: BTreeMap<String, Group>,
    pub(crate) differing_episodes: BTreeSet<String>,
    /// How often each deliberate difference was recognized.
    deliberate: BTreeMap<&'static str, usize>,
    episodes: usize,
    requests: usize,
    differing: usize,
    skipped: usize,
    /// How often the real server returned each status code.
    codes: BTreeMap<u64, usize>,
}

#[derive(Default)]
struct Group {
    count: usize,
    kinds: BTreeSet<String>,
    example: String,
}

impl Report {
    /// Adds an episode, with those of its differences whose verb starts with one of `verbs`, if any are given.
    pub(crate) fn add(
        &mut self,
        episode: &Episode,
        real: &[Value],
        mut comparison: Comparison,
        verbs: &[String],
    ) {
        self.episodes += 1;
        self.requests += episode.steps.len();
        self.skipped += comparison.skipped;
        for (_, name) in &comparison.deliberate {
            *self.deliberate.entry(name).or_default() += 1;
        }
        for response in real {
            *self
                .codes
                .entry(response["code"].as_u64().unwrap_or_default())
                .or_default() += 1;
        }
        comparison
            .differences
            .retain(|difference| has_verb(&episode.steps[difference.step], verbs));
        let steps: BTreeSet<usize> = comparison
            .differences
            .iter()
            .map(|difference| difference.step)
            .collect();
        self.differing += steps.len();
        for difference in comparison.differences {
            let example = example(episode, &difference);
            self.differing_episodes.insert(episode.id.clone());
            let group = self.groups.entry(difference.signature).or_default();
            group.count += 1;
            group.kinds.insert(episode.target.kind.clone());
            if group.count == 1 || example.len() < group.example.len() {
                group.example = example;
            }
        }
    }

    /// Prints the `top` most frequent groups, and the totals.
    pub(crate) fn print(&self, out: &mut impl Write, top: usize) -> io::Result<()> {
        let mut groups: Vec<_> = self.groups.iter().collect();
        groups.sort_by_key(|(_, group)| std::cmp::Reverse(group.count));
        for (signature, group) in groups.into_iter().take(top) {
            let kinds: Vec<&str> = group.kinds.iter().take(5).map(String::as_str).collect();
            let more = if group.kinds.len() > 5 {
                format!(" of {} kinds", group.kinds.len())
            } else {
                String::new()
            };
            writeln!(
                out,
                "## {}x {signature} ({}{more})\n{}",
                group.count,
                kinds.join(", "),
                group.example
            )?;
        }
        if !self.differing_episodes.is_empty() {
            let episodes: Vec<&str> = self.differing_episodes.iter().map(String::as_str).collect();
            writeln!(out, "to repeat: --episode {}", episodes.join(","))?;
        }
        for (name, count) in &self.deliberate {
            writeln!(out, "{count} deliberate: {name}")?;
        }
        writeln!(out, "status codes of the real server: {:?}", self.codes)?;
        writeln!(
            out,
            "{} requests in {} episodes: {} differ in {} ways, {} deliberately, and {} more follow from those",
            self.requests,
            self.episodes,
            self.differing,
            self.groups.len(),
            self.deliberate.values().sum::<usize>(),
            self.skipped,
        )
    }
}

pub(crate) fn has_verb(step: &Step, verbs: &[String]) -> bool {
    verbs.is_empty()
        || verbs
            .iter()
            .any(|verb| step.verb.split('/').any(|part| part == verb) || step.verb == *verb)
}

/// The request, with its body cut to `limit` characters.
pub(crate) fn request(step: &Step, limit: usize) -> String {
    let query = if step.query.is_empty() {
        String::new()
    } else {
        format!("?{}", step.query.join("&"))
    };
    let mut lines = vec![format!(
        "  {} {}{query} {:?}",
        step.method, step.path, step.headers
    )];
    lines.extend(
        step.edits
            .iter()
            .map(|edit| format!("  edit: {}", cut(&edit.to_string(), limit))),
    );
    match &step.body {
        Body::None => {}
        Body::Text(text) => lines.push(format!("  body: {}", cut(&format!("{text:?}"), limit))),
        Body::Value(value) => lines.push(format!("  body: {}", cut(&value.to_string(), limit))),
        Body::Current(_) => lines.push("  body: the current object, edited".to_owned()),
    }
    lines.join("\n")
}

fn example(episode: &Episode, difference: &Difference) -> String {
    let show = |value: &Option<Value>| {
        value
            .as_ref()
            .map_or("nothing".to_owned(), |value| cut(&value.to_string(), 500))
    };
    let mut lines = vec![
        format!("  --episode {}, step {}", episode.id, difference.step),
        request(&episode.steps[difference.step], 300),
    ];
    for detail in difference.details.iter().take(3) {
        lines.push(format!(
            "  {}\n    real: {}\n    ours: {}",
            detail.path,
            show(&detail.real),
            show(&detail.ours)
        ));
    }
    lines.join("\n")
}

fn cut(text: &str, limit: usize) -> String {
    match text.char_indices().nth(limit) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
