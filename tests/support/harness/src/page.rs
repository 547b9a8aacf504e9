//! Turns the code blocks of a page into a [script](crate::script).
//!
//! | block | meaning |
//! |---|---|
//! | `console` | commands after `$ `, each with its output |
//! | `sh` | commands, whose output is not compared |
//! | `yaml` that begins with `# NAME.yaml` | a file for later commands |
//! | other `yaml`, `json`, `mermaid`, `toml`, `text` | nothing |
//! | any after `<!-- suite: NAME -->` | commands that this suite of tests/qualify/suites.yaml runs instead |
//!
//! A command goes on after a trailing backslash, and to the end of a here-document `<<EOF`. In output, a line `...` stands for any
//! lines, `/home/you` for any directory, and a unit of size or a word with a digit for any word, except a count such as `1/1`.

use std::iter::Peekable;

const FENCE: &str = "```";
/// Commands that a reader repeats until the cluster has caught up.
const RETRIED: [&str; 5] = [
    "curl ",
    "kubectl exec ",
    "kubectl get ",
    "kubectl logs ",
    "kubectl top ",
];

/// Why a page has commands that nothing would run.
#[derive(Debug, PartialEq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum Error {
    #[error("{0:?} is indented: use a fenced block at the margin")]
    Indented(String),
    #[error("a block has the unknown language {0:?}")]
    Language(String),
    #[error("there is no suite {0:?}")]
    Suite(String),
    #[error("{0:?} follows no command")]
    NoCommand(String),
}

/// The script of a page. `suites` is the text of the table of suites.
///
/// # Errors
/// If the page has commands that nothing would run.
pub fn transcript(page: &str, suites: &str) -> Result<String, Error> {
    let mut script = Vec::new();
    let mut suite = None;
    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        if let Some(language) = line.strip_prefix(FENCE) {
            let block: Vec<&str> = lines.by_ref().take_while(|line| *line != FENCE).collect();
            match suite.take() {
                None => script.extend(steps(language, &block)?),
                Some(name) if suites.contains(&format!("- name: {name}\n")) => {}
                Some(name) => return Err(Error::Suite(name)),
            }
        } else if line.starts_with("    ") || line.trim_start().starts_with(FENCE) {
            return Err(Error::Indented(line.trim().to_owned()));
        } else if !line.is_empty() {
            suite = named_suite(line);
        }
    }
    Ok(script.join("\n"))
}

fn named_suite(line: &str) -> Option<String> {
    let (_, name) = line.strip_suffix(" -->")?.rsplit_once("<!-- suite: ")?;
    Some(name.to_owned())
}

fn steps(language: &str, block: &[&str]) -> Result<Vec<String>, Error> {
    let mut script = Vec::new();
    let mut lines = block.iter().copied().peekable();
    match language {
        "console" => {
            while let Some(line) = lines.next() {
                match line.strip_prefix("$ ") {
                    Some(first) => script.push(command(first, &mut lines)),
                    None if script.is_empty() => return Err(Error::NoCommand(line.to_owned())),
                    None => script.push(pattern(line)),
                }
            }
        }
        "sh" => {
            while let Some(first) = lines.next() {
                script.extend([command(first, &mut lines), "...".to_owned()]);
            }
        }
        "yaml" => {
            let stem = lines
                .peek()
                .and_then(|line| line.strip_prefix("# ")?.strip_suffix(".yaml"));
            script.extend(stem.map(|stem| file(&format!("{stem}.yaml"), block)));
        }
        "json" | "mermaid" | "text" | "toml" => {}
        _ => return Err(Error::Language(language.to_owned())),
    }
    Ok(script)
}

/// The step for the command that begins with `first`. One of several lines goes through a file.
fn command<'a>(first: &'a str, rest: &mut Peekable<impl Iterator<Item = &'a str>>) -> String {
    let mut lines = vec![first];
    while let Some(line) = rest.next_if(|_| is_unfinished(&lines)) {
        lines.push(line);
    }
    let is_retried = RETRIED.iter().any(|start| first.starts_with(start));
    let prompt = if is_retried { "$~" } else { "$" };
    if lines.len() == 1 {
        return format!("{prompt} {first}");
    }
    format!("{}\n{prompt} . ~/.step # {first}", file(".step", &lines))
}

fn is_unfinished(lines: &[&str]) -> bool {
    let last = lines[lines.len() - 1];
    let has_document = lines
        .iter()
        .any(|it| it.contains("<<") && it.contains("EOF"));
    last.ends_with('\\') || (has_document && last != "EOF")
}

fn file(name: &str, lines: &[&str]) -> String {
    format!("<<< {name}\n{}\n>>>", lines.join("\n"))
}

/// A line of output, with wildcards for what differs between runs. The leading space keeps it from being a directive.
fn pattern(line: &str) -> String {
    let is_count =
        |word: &str| word.contains('/') && word.split('/').all(|it| it.parse::<u8>().is_ok());
    let has_digit = |word: &str| word.contains(|it: char| it.is_ascii_digit());
    let varies = |word: &str| word.ends_with("iB") || (has_digit(word) && !is_count(word));
    let words = line.split_whitespace();
    let words = words.flat_map(|word| [" ", if varies(word) { "*" } else { word }]);
    words.collect::<String>().replace("/home/you", "*")
}

#[test]
fn commands_that_nothing_would_run_are_refused() {
    for (page, error) in [
        ("Run:\n\n    ls", Error::Indented("ls".into())),
        ("```bash\nls\n```", Error::Language("bash".into())),
        ("```console\nls\n```", Error::NoCommand("ls".into())),
        (
            "<!-- suite: x -->\n```sh\nls\n```",
            Error::Suite("x".into()),
        ),
    ] {
        assert_eq!(transcript(page, "- name: gate\n"), Err(error));
    }
}

#[test]
fn a_suite_stands_for_one_block() {
    let page =
        "<!-- suite: gate -->\n```sh\nmake\n```\n```console\n$ kubectl get pod\nweb 1/1 5s\n```";
    assert_eq!(
        transcript(page, "- name: gate\n").unwrap(),
        "$~ kubectl get pod\n web 1/1 *"
    );
}
