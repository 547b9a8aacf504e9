//! One of the compared clusters: runs `etcdctl` against it and records the masked output.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use harness::{Cluster, ClusterOptions, DEADLINE, eventually, peers};

/// How long one command may take; etcdctl itself gives up after 5 s.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// Transient errors during an election or while members reconnect.
const TRANSIENT: [&str; 5] = [
    "unhealthy cluster",
    "request timed out",
    "leader changed",
    "etcdserver: no leader",
    "deadline exceeded",
];

/// Errors after which the outcome of a change is unknown.
const UNKNOWN: [&str; 4] = [
    "request timed out",
    "leader changed",
    "deadline exceeded",
    "error reading from server",
];

/// Errors that show that an earlier attempt was applied.
const ALREADY_APPLIED: [&str; 3] = [
    "member not found",
    "Peer URLs already exists",
    "can only promote a learner member",
];

/// One command's masked output.
#[derive(Debug)]
pub(crate) struct Step {
    command: String,
    code: Option<i32>,
    stdout: String,
    stderr: String,
    /// An attempt that timed out applied the change, so its output is unknown.
    is_output_unknown: bool,
}

impl Step {
    /// Whether the outputs are equal, where both are known.
    pub(crate) fn is_like(&self, other: &Step) -> bool {
        let output_of = |step: &Step| (step.code, step.stdout.clone(), step.stderr.clone());
        let is_same = output_of(self) == output_of(other)
            || self.is_output_unknown
            || other.is_output_unknown;
        self.command == other.command && is_same
    }

    fn contains(&self, texts: &[&str]) -> bool {
        texts.iter().any(|text| self.stderr.contains(text))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Step {
            command,
            code,
            stdout,
            stderr,
            is_output_unknown: _,
        } = self;
        writeln!(out, "etcdctl {command}: exit {code:?}\n{stdout}{stderr}")
    }
}

/// One cluster and its normalized transcript.
pub(crate) struct Side {
    cluster: Cluster,
    etcdctl: PathBuf,
    /// Ids by member, as `{m0}`; they stay when a member is gone.
    ids: BTreeMap<String, String>,
    /// The default endpoints of a command, as member indexes.
    targets: Vec<usize>,
    pub(crate) steps: Vec<Step>,
}

impl Side {
    /// Three members.
    pub(crate) fn start(binary: PathBuf) -> Side {
        let cluster = Cluster::start(ClusterOptions::new(binary, 3)).unwrap();
        let mut side = Side {
            cluster,
            etcdctl: peers::etcdctl().unwrap(),
            ids: BTreeMap::new(),
            targets: vec![0, 1, 2],
            steps: Vec::new(),
        };
        side.learn();
        side
    }

    /// Runs a command and records its output, even an error. Retries transient errors.
    pub(crate) fn run(&mut self, command: &[&str]) {
        let start = Instant::now();
        loop {
            let step = self.step(command);
            if !step.contains(&TRANSIENT) {
                self.steps.push(step);
                return;
            }
            assert!(start.elapsed() < DEADLINE, "{step}");
        }
    }

    /// Retries a command until it succeeds, and records that output.
    pub(crate) fn run_until_done(&mut self, command: &[&str]) {
        let start = Instant::now();
        let mut may_be_applied = false;
        loop {
            let mut step = self.step(command);
            step.is_output_unknown = may_be_applied && step.contains(&ALREADY_APPLIED);
            if step.code == Some(0) || step.is_output_unknown {
                self.steps.push(step);
                return;
            }
            may_be_applied |= step.contains(&UNKNOWN);
            assert!(start.elapsed() < DEADLINE, "{step}");
        }
    }

    /// Makes `member` the leader.
    pub(crate) fn make_leader(&mut self, member: usize) {
        let target = self.ids[&format!("{{m{member}}}")].clone();
        let leads = eventually(DEADLINE, || {
            let moved = self.execute(&["move-leader".to_owned(), target.clone()]);
            moved.2.contains("already the leader") || moved.0 == Some(0)
        });
        assert!(leads, "member {member} did not become leader");
    }

    /// Waits until all members have applied the whole log and their storage version is current. A new member's lags for
    /// a while.
    pub(crate) fn settle(&self) {
        let settled = eventually(DEADLINE, || {
            let (_, stdout, _) = self.execute(&words("endpoint status --cluster -w json"));
            let statuses: Vec<serde_json::Value> =
                serde_json::from_str(&stdout).unwrap_or_default();
            let field = |name| statuses.iter().map(move |status| &status["Status"][name]);
            let agree = |name| field(name).is_sorted_by(|one, next| one == next);
            !statuses.is_empty()
                && agree("raftAppliedIndex")
                && statuses.iter().all(|status| is_current(&status["Status"]))
        });
        assert!(settled, "the members do not settle");
    }

    /// Allocates ports and a directory for a new member, and returns its index.
    pub(crate) fn allocate_member(&mut self) -> usize {
        self.cluster.add().unwrap()
    }

    /// Starts an added member with an empty data directory.
    pub(crate) fn join(&mut self, member: usize, peers: &[usize]) {
        self.cluster.join(member, peers).unwrap();
        if !self.targets.contains(&member) {
            self.targets.push(member);
            self.targets.sort_unstable();
        }
    }

    /// SIGKILL.
    pub(crate) fn kill(&mut self, member: usize) {
        self.cluster.kill(member);
        self.targets.retain(|targets| *targets != member);
    }

    /// Waits for a member's process to exit.
    pub(crate) fn await_exit(&mut self, member: usize) {
        let ended = eventually(DEADLINE, || !self.cluster.is_running(member));
        assert!(ended, "member {member} was removed, but runs");
        self.kill(member);
    }

    fn step(&mut self, command: &[&str]) -> Step {
        self.learn();
        let filled: Vec<String> = command.iter().map(|word| self.fill(word)).collect();
        let (code, stdout, stderr) = self.execute(&filled);
        self.learn();
        let tabled = command.contains(&"table");
        let json = command.contains(&"json");
        let simple = command.starts_with(&["endpoint", "status"]) && !tabled && !json;
        let stdout = match (tabled, json, simple) {
            (true, _, _) => table(&self.mask(&stdout)),
            (_, true, _) => shape(&stdout),
            (_, _, true) => cells(&self.mask(&stdout), ", "),
            _ => unordered(&self.mask(&stdout)),
        };
        Step {
            command: command.join(" "),
            code,
            stdout,
            stderr: errors(&self.mask(&stderr)),
            is_output_unknown: false,
        }
    }

    /// The exit code and both streams.
    fn execute(&self, arguments: &[String]) -> (Option<i32>, String, String) {
        let endpoints: Vec<String> = self
            .targets
            .iter()
            .map(|member| self.cluster.endpoint(*member))
            .collect();
        let mut command = Command::new(&self.etcdctl);
        command
            .env_clear()
            .env("ETCDCTL_ENDPOINTS", endpoints.join(","))
            .args(arguments);
        // etcdctl rejects a flag whose environment variable is also set.
        if arguments.iter().any(|word| word.starts_with("--endpoints")) {
            command.env_remove("ETCDCTL_ENDPOINTS");
        }
        let output = harness::output(&mut command, COMMAND_TIMEOUT).unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        (
            output.status.code(),
            text(&output.stdout),
            text(&output.stderr),
        )
    }

    /// Records the member IDs, matched by peer URL.
    fn learn(&mut self) {
        let (_, stdout, _) = self.execute(&words("member list --consistency=s"));
        for line in stdout.lines() {
            // id, status, name, peer URLs, client URLs, learner
            let fields: Vec<&str> = line.split(", ").collect();
            let peer = fields.get(3).copied();
            let number =
                (0..self.cluster.len()).find(|number| peer == Some(self.cluster.peer_url(*number)));
            if let Some(number) = number {
                let name = format!("{{m{number}}}");
                self.ids.insert(name, fields[0].to_owned());
            }
        }
    }

    /// The placeholders and their values in this cluster.
    fn names(&self) -> Vec<(String, String)> {
        let mut names: Vec<(String, String)> = self
            .ids
            .iter()
            .map(|(name, id)| (name.clone(), id.clone()))
            .collect();
        for number in 0..self.cluster.len() {
            names.push((
                format!("{{p{number}}}"),
                self.cluster.peer_url(number).to_owned(),
            ));
            names.push((format!("{{e{number}}}"), self.cluster.endpoint(number)));
        }
        names
    }

    fn fill(&self, word: &str) -> String {
        let fill = |text: String, (name, value): (String, String)| text.replace(&name, &value);
        self.names().into_iter().fold(word.to_owned(), fill)
    }

    fn mask(&self, text: &str) -> String {
        let mask = |text: String, (name, value): (String, String)| text.replace(&value, &name);
        let masked = self.names().into_iter().fold(text.to_owned(), mask);
        mask_measurements(&masked)
    }
}

/// Whether a member's storage version matches its server version.
fn is_current(status: &serde_json::Value) -> bool {
    let minor = |name: &str| {
        status[name]
            .as_str()?
            .rsplit_once('.')
            .map(|(minor, _)| minor)
    };
    minor("version").is_some() && minor("version") == minor("storageVersion")
}

fn words(command: &str) -> Vec<String> {
    command.split(' ').map(str::to_owned).collect()
}

/// Replaces durations, sizes, the cluster's id and numbers of seven digits and more.
fn mask_measurements(text: &str) -> String {
    let mask_word = |word: &str| {
        let bare = word.trim_matches([',', ')', '(', '"', ':']);
        let is_time = bare.ends_with('s') && bare.starts_with(|first: char| first.is_ascii_digit());
        let is_id = bare.len() > 11 && bare.chars().all(|digit| digit.is_ascii_hexdigit());
        let is_large = bare.len() > 6 && bare.chars().all(|digit| digit.is_ascii_digit());
        match is_time || is_id || is_large {
            true => word.replace(bare, "*"),
            false => word.to_owned(),
        }
    };
    let lines = text.lines().map(|line| {
        // Ids are padded to 16 digits, and may have fewer.
        let words: Vec<String> = line.split_whitespace().map(mask_word).collect();
        words.join(" ") + "\n"
    });
    lines.collect()
}

/// Sorts paragraphs, lines and inline lists, since members are listed by their arbitrary IDs.
fn unordered(text: &str) -> String {
    let sort = |text: &str, separator: &str| {
        let mut parts: Vec<&str> = text.split(separator).collect();
        parts.sort_unstable();
        parts.join(separator)
    };
    let line = |line: &str| match line.split_once("ETCD_INITIAL_CLUSTER=") {
        Some((_, list)) => format!("ETCD_INITIAL_CLUSTER={}", sort(list.trim_matches('"'), ",")),
        None if line.starts_with("\"RaftTerm\"") => "\"RaftTerm\" : *\n".to_owned(),
        None => line.to_owned(),
    };
    let lines: Vec<String> = text.trim_end().lines().map(line).collect();
    let text = lines.join("\n");
    match text.contains("\n\n") {
        true => sort(&text, "\n\n"),
        false => sort(&text, "\n"),
    }
}

/// A table's cells without borders and padding, and with measurements masked.
fn table(text: &str) -> String {
    let rows = text.lines().filter(|line| line.starts_with('|'));
    let mut rows: Vec<String> = rows.map(|row| cells(row.trim_matches('|'), "|")).collect();
    // Members are listed by their arbitrary IDs.
    if let Some((_, members)) = rows.split_first_mut() {
        members.sort();
    }
    rows.concat()
}

/// Splits lines into cells and masks measurements.
fn cells(text: &str, separator: &str) -> String {
    let mask = |cell: &str| {
        let cell = cell.trim();
        let unit = cell.trim_start_matches(|digit: char| digit.is_ascii_digit() || digit == '.');
        let is_measurement = unit != cell && ["", "%", " B", " kB", " MB"].contains(&unit);
        // Versions have three parts.
        match is_measurement && cell.matches('.').count() < 2 && cell != "0" {
            true => "*".to_owned(),
            false => cell.to_owned(),
        }
    };
    let lines = text.lines().map(|line| {
        let cells: Vec<String> = line.split(separator).map(mask).collect();
        cells.join(" | ") + "\n"
    });
    let mut lines: Vec<String> = lines.collect();
    if separator != "|" {
        lines.sort();
    }
    lines.concat()
}

/// The names of JSON's fields, in order, and what kind of value each has.
fn shape(text: &str) -> String {
    fn walk(value: &serde_json::Value, path: &str, into: &mut Vec<String>) {
        match value {
            serde_json::Value::Object(fields) => {
                for (name, value) in fields {
                    walk(value, &format!("{path}.{name}"), into);
                }
            }
            serde_json::Value::Array(values) => {
                for value in values {
                    walk(value, &format!("{path}[]"), into);
                }
            }
            serde_json::Value::String(_) => into.push(format!("{path}: string\n")),
            serde_json::Value::Number(_) => into.push(format!("{path}: number\n")),
            other => into.push(format!("{path}: {other}\n")),
        }
    }
    let value: serde_json::Value = serde_json::from_str(text).unwrap_or_default();
    let mut fields = Vec::new();
    walk(&value, "", &mut fields);
    fields.sort();
    fields.concat()
}

/// Error texts without the client's own log lines, which are JSON and hold times and addresses.
fn errors(text: &str) -> String {
    let lines = text.lines().filter(|line| !line.starts_with('{'));
    lines.map(|line| line.to_owned() + "\n").collect()
}
