//! Transcript tests: scripts of shell commands with their expected output.
//!
//! ```text
//! # a comment
//! $ kubectl get ns          a command, run by the shell in the files' directory
//! NAME   STATUS   AGE       what it prints on stdout and stderr, line by line; `*` matches anything
//! default * *
//! ...                       any number of lines
//! ! 1                       the exit code, if it is not 0
//! $-1.27 kubectl auth …     a command that this version cannot do
//! $~ kubectl get pods       a command that is retried until its output matches
//! <<< name.yaml             a file for the commands that follow, up to
//! >>>
//! ```
//!
//! A retried command must change nothing while it does not match. To wait for a refusal, retry a dry run.
//!
//! Runs of spaces compare as one, since column widths depend on their content. One output line is ignored: kubectl's
//! warning that it has cancelled its own watch, which no server causes or can prevent.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::wait::poll;
use crate::{DEADLINE, Error, output, termination};

/// The timeout of one command, which may hold several waits of its own.
const COMMAND_TIMEOUT: Duration = DEADLINE.saturating_mul(2);

/// What client-go's reflector logs when `kubectl wait` has seen its condition and cancels its own watch, if the reader of
/// the stream notices that before the reflector does. A watch that the server breaks has another error in this place.
const OWN_CANCELLATION: &str = r#"I* reflector.go:*] "Warning: watch ended with error" * from the watch stream: context canceled\") *"#;

/// A command and its expected result.
#[derive(Debug, Default)]
struct Step {
    line: usize,
    command: String,
    expected: Vec<String>,
    code: i32,
    /// The kubectl version that skips this step.
    except: Option<String>,
    /// Whether to retry until the result matches.
    retry: bool,
    /// Files that are written before it.
    files: Vec<(String, String)>,
}

fn parse(script: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    let mut files = Vec::new();
    let mut file: Option<(String, String)> = None;
    for (number, line) in script.lines().enumerate() {
        if let Some((name, mut text)) = file.take() {
            if line == ">>>" {
                files.push((name, text));
            } else {
                text += line;
                text.push('\n');
                file = Some((name, text));
            }
        } else if let Some(name) = line.strip_prefix("<<< ") {
            file = Some((name.to_owned(), String::new()));
        } else if let Some(command) = line.strip_prefix('$') {
            let (except, command) = command.split_once(' ').expect("a command follows a dollar");
            steps.push(Step {
                except: except.strip_prefix('-').map(str::to_owned),
                retry: except == "~",
                line: number + 1,
                command: command.to_owned(),
                files: std::mem::take(&mut files),
                ..Step::default()
            });
        } else if let Some(code) = line.strip_prefix("! ") {
            steps.last_mut().expect("a code follows a command").code =
                code.parse().expect("a code is a number");
        } else if !line.is_empty() && !line.starts_with("# ") {
            let step = steps.last_mut().expect("output follows a command");
            step.expected.push(squeeze(line));
        }
    }
    steps
}

/// Collapses runs of whitespace.
fn squeeze(line: &str) -> String {
    line.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Whether a line is as expected: `*` matches anything.
fn line_matches(expected: &str, found: &str) -> bool {
    let mut parts = expected.split('*');
    let first = parts.next().unwrap_or_default();
    let Some(mut rest) = found.strip_prefix(first) else {
        return false;
    };
    let mut parts: Vec<&str> = parts.collect();
    let Some(last) = parts.pop() else {
        return rest.is_empty();
    };
    for part in parts {
        let Some(at) = rest.find(part) else {
            return false;
        };
        rest = &rest[at + part.len()..];
    }
    rest.len() >= last.len() && rest.ends_with(last)
}

/// Whether the output matches the expected lines.
fn lines_match(expected: &[String], found: &[String]) -> bool {
    let Some((first, rest)) = expected.split_first() else {
        return found.is_empty();
    };
    if first == "..." {
        return (0..=found.len()).any(|skipped| lines_match(rest, &found[skipped..]));
    }
    found.first().is_some_and(|line| line_matches(first, line)) && lines_match(rest, &found[1..])
}

/// Runs a script up to the first step that times out or whose result does not match.
///
/// `version` is kubectl's, `1.27` for example. Returns how many commands there were.
///
/// # Errors
/// That step, with what it printed.
pub fn run(
    script: &str,
    dir: &Path,
    environment: &[(&str, &str)],
    version: &str,
) -> Result<usize, String> {
    let shell = |command: &str| {
        let mut shell = Command::new("sh");
        shell.arg("-c").arg(format!("{command} 2>&1"));
        shell.current_dir(dir).envs(environment.iter().copied());
        shell
    };
    run_in(script, dir, &shell, version).map_err(|mismatch| mismatch.0)
}

/// The step at which a script has stopped, with what it printed.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Mismatch(String);

/// Like [`run`], with the process that `shell` returns for each command. Its stdout is compared.
///
/// # Errors
/// The first step that times out or whose result does not match.
pub fn run_in(
    script: &str,
    dir: &Path,
    shell: &dyn Fn(&str) -> Command,
    version: &str,
) -> Result<usize, Mismatch> {
    let steps = parse(script);
    let supported = |step: &&Step| step.except.as_deref() != Some(version);
    for step in steps.iter().filter(supported) {
        for (name, text) in &step.files {
            std::fs::write(dir.join(name), text).map_err(|error| Mismatch(error.to_string()))?;
        }
        let limit = if step.retry { DEADLINE } else { Duration::ZERO };
        let mut last = Ok(Default::default());
        // A terminated test gets a mismatch instead of a panic, so that it can run a script to clean up.
        poll(limit, || {
            last = execute(shell(&step.command));
            termination::is_pending() || last.as_ref().map_or(true, |ended| step.is_met(ended))
        });
        let ended = last.map_err(|error| Mismatch(format!("line {}: {error}", step.line)))?;
        if !step.is_met(&ended) {
            let (found, code) = ended;
            return Err(Mismatch(format!(
                "line {}: {}\nexpected ({}):\n{}\nfound ({code}):\n{}\n\n",
                step.line,
                step.command,
                step.code,
                step.expected.join("\n"),
                found.join("\n"),
            )));
        }
    }
    Ok(steps.len())
}

impl Step {
    /// Whether lines and exit code are as expected.
    fn is_met(&self, (found, code): &(Vec<String>, i32)) -> bool {
        *code == self.code && lines_match(&self.expected, found)
    }
}

/// Runs the command of a step once: what it printed, and its exit code.
fn execute(mut shell: Command) -> Result<(Vec<String>, i32), Error> {
    let output = output(&mut shell, COMMAND_TIMEOUT)?;
    let found = printed(&String::from_utf8_lossy(&output.stdout));
    Ok((found, output.status.code().unwrap_or(-1)))
}

/// The output lines that are compared.
fn printed(text: &str) -> Vec<String> {
    text.lines()
        .map(squeeze)
        .filter(|line| !line.is_empty() && !line_matches(OWN_CANCELLATION, line))
        .collect()
}

#[test]
fn a_watch_that_breaks_counts_unless_kubectl_cancelled_it() {
    let logged = |error: &str| {
        format!(
            r#"I1226 02:23:16.625313    4314 reflector.go:664] "Warning: watch ended with error" type="*unstructured.Unstructured" err="an error on the server (\"unable to decode an event from the watch stream: {error}\") has prevented the request from succeeding"
pod/box condition met"#
        )
    };
    assert_eq!(
        printed(&logged("context canceled")),
        ["pod/box condition met"]
    );
    for error in [
        "stream error: stream ID 3; CANCEL; received from peer",
        "invalid character 'x' looking for beginning of value",
        "context deadline exceeded",
    ] {
        assert_eq!(printed(&logged(error)).len(), 2, "{error}");
    }
    assert_eq!(printed("error: context canceled").len(), 1);
}

#[test]
fn wildcards_match_anything() {
    for (expected, found, lines_match) in [
        ("a b", "a b", true),
        ("a *", "a b", true),
        ("*", "", true),
        ("a*c", "abc", true),
        ("a*c", "ab", false),
        ("a*b*c", "a1b2c", true),
        ("a*b", "ab b c", false),
        ("a", "ab", false),
    ] {
        assert_eq!(
            line_matches(expected, found),
            lines_match,
            "{expected} {found}"
        );
    }
}

#[test]
fn a_script_stops_at_its_first_mismatch() {
    let dir = tempfile::tempdir().unwrap();
    let script = "$~ echo >> tries; wc -l < tries\n3\n$ echo >> once; echo a\nb\n$ touch later";
    let mismatch = run(script, dir.path(), &[], "").unwrap_err();
    assert!(mismatch.starts_with("line 3: "), "{mismatch}");
    assert_eq!(std::fs::read(dir.path().join("once")).unwrap(), b"\n");
    assert!(!dir.path().join("later").exists());
}
