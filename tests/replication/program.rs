//! Builds and drives the Go program `chaos`, which loads a cluster and checks the history.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// The program's directory in the workspace.
const SOURCES: &str = "tests/replication/chaos";

/// Runs `go` in the program's directory.
pub(crate) fn go(arguments: &[&str]) {
    let mut go = harness::build::go_command(SOURCES);
    harness::succeed(go.args(arguments), harness::build::TIMEOUT);
}

/// A running load. Dropping it kills the program.
pub(crate) struct Traffic {
    child: Child,
    lines: Receiver<String>,
    errors: Option<JoinHandle<Vec<u8>>>,
}

impl Traffic {
    /// Starts it and waits until the first write was acknowledged.
    pub(crate) fn start(flags: &[String], endpoints: &[String]) -> Traffic {
        let mut child = Command::new(harness::build::go(SOURCES))
            .arg("run")
            .args(flags)
            .args(endpoints)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let (stdout, mut stderr) = (child.stdout.take().unwrap(), child.stderr.take().unwrap());
        let (sender, lines) = mpsc::channel();
        thread::spawn(move || {
            for line in BufReader::new(stdout).lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    return;
                }
            }
        });
        let errors = thread::spawn(move || {
            let mut text = Vec::new();
            // Keep partial output after a read error.
            drop(stderr.read_to_end(&mut text));
            text
        });
        let mut traffic = Traffic {
            child,
            lines,
            errors: Some(errors),
        };
        let line = traffic.line(Instant::now() + Duration::from_secs(120));
        assert_eq!(line.as_deref(), Some("begun"), "{}", traffic.errors());
        traffic
    }

    /// Writes a note into the history, such as which fault begins.
    pub(crate) fn mark(&mut self, text: &str) {
        // If the program has exited, its missing verdict is reported at the end.
        drop(writeln!(self.child.stdin.as_mut().unwrap(), "{text}"));
    }

    /// Stops the load. Returns the report, and whether all guarantees held.
    pub(crate) fn end(mut self, limit: Duration) -> (String, bool) {
        self.mark("end");
        drop(self.child.stdin.take());
        let deadline = Instant::now() + limit;
        let mut report = String::new();
        while let Some(line) = self.line(deadline) {
            report += &line;
            report.push('\n');
        }
        let left = deadline.saturating_duration_since(Instant::now());
        let mut status = None;
        let _ended = harness::eventually(left, || {
            status = self.child.try_wait().unwrap();
            status.is_some()
        });
        report += &self.errors();
        (report, status.is_some_and(|status| status.success()))
    }

    /// The program's next output line; `None` after its exit or the deadline.
    fn line(&mut self, deadline: Instant) -> Option<String> {
        let left = deadline.saturating_duration_since(Instant::now());
        self.lines.recv_timeout(left).ok()
    }

    /// Kills the program and returns its stderr.
    fn errors(&mut self) -> String {
        drop(self.child.kill());
        let reader = self.errors.take();
        let text = reader.and_then(|reader| reader.join().ok());
        String::from_utf8_lossy(&text.unwrap_or_default()).into_owned()
    }
}

impl Drop for Traffic {
    fn drop(&mut self) {
        // Both fail only if the program has exited.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}
