//! `--partition K/N`: one of N parts of a suite, which together have each test once.

use std::str::FromStr;

use anyhow::{Context as _, ensure};

/// A part of a suite.
#[derive(Clone, Copy)]
pub(crate) struct Partition {
    /// From 1 to `count`.
    number: u8,
    count: u8,
}

impl Partition {
    /// Regular expressions for the names of the other parts' tests. The length of a name decides its part, so the
    /// tests need not be listed first.
    pub(crate) fn other_names(self) -> impl Iterator<Item = String> {
        let Self { number, count } = self;
        let others = (0..count).filter(move |remainder| *remainder != number - 1);
        others.map(move |remainder| format!("(?s:^(?:.{{{count}}})*.{{{remainder}}}$)"))
    }

    /// A shell command that passes on this part's lines.
    pub(crate) fn line_filter(self) -> String {
        format!("sed -n '{}~{}p'", self.number, self.count)
    }
}

impl std::fmt::Display for Partition {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{}/{}", self.number, self.count)
    }
}

impl FromStr for Partition {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        let (number, count) = text.split_once('/').context("expected K/N, such as 1/3")?;
        let number = number.parse()?;
        let count = count.parse()?;
        ensure!((1..=count).contains(&number), "K must be from 1 to N");
        Ok(Self { number, count })
    }
}

#[test]
fn the_parts_have_each_name_once() {
    let names = Vec::from_iter((1..=12).map(|length| "x".repeat(length)));
    let by_name = |part: Partition| {
        format!(
            "grep -vP '{}'",
            Vec::from_iter(part.other_names()).join("|")
        )
    };
    for filter in [by_name, Partition::line_filter] {
        let mut selected = Vec::new();
        for part in ["1/3", "2/3", "3/3"] {
            let script = format!(
                "echo '{}' | {}",
                names.join("\n"),
                filter(part.parse().unwrap())
            );
            let lines = crate::run_quietly(std::process::Command::new("sh").args(["-c", &script]));
            selected.extend(lines.unwrap().lines().map(str::to_owned));
        }
        selected.sort();
        assert_eq!(selected, names);
    }
    for text in ["0/3", "4/3", "1/0", "3", "a/b"] {
        assert!(text.parse::<Partition>().is_err(), "{text}");
    }
}
