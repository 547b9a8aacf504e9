//! `cargo xtask qualify` in small repositories whose suites are shell commands.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::{Value, json};

const PASS: &str = "echo 'ok: a test'";
/// Starts a process in another session that ignores SIGTERM, and writes its ID to `pid`.
const DAEMON: &str = r#"setsid -f sh -c 'trap "" TERM; echo $$ >pid; exec sleep 300'
    until [ -s pid ]; do sleep 0.05; done"#;

/// Its product is the file `product`, and each suite's source is the file of its name. Commands note in `ran` that
/// they ran.
struct Repository {
    directory: tempfile::TempDir,
    table: Value,
}

impl Repository {
    /// Takes the suites' names and commands.
    fn new(suites: &[(&str, &str)]) -> Self {
        let suite = |(name, run): &(&str, &str)| {
            let shard = json!({"minutes": 1, "run": format!("echo {name} >>ran\n{run}")});
            json!({"name": name, "sources": [name], "shards": [shard]})
        };
        let listed = Value::from_iter(suites.iter().map(suite));
        let repository = Self {
            directory: tempfile::tempdir().unwrap(),
            table: json!({"timeout-seconds": 300, "product": ["product"], "suites": listed}),
        };
        repository.shell("mkdir -p docs/reference tests/qualify; touch product; git init -q");
        suites
            .iter()
            .for_each(|(name, _)| repository.write(name, ""));
        repository.expect("[]");
        repository.commit();
        repository
    }

    fn shell(&self, script: &str) {
        let mut shell = Command::new("sh");
        shell
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap());
        shell.args(["-ec", script]).current_dir(&self.directory);
        assert!(shell.status().unwrap().success(), "{script}");
    }

    fn commit(&self) {
        self.explain("");
    }

    /// Commits with the trailer that closes the failures of these shards.
    fn explain(&self, shards: &str) {
        let git = "git -c user.name=a -c user.email=a@example.com";
        self.shell(&format!(
            "git add . :!target; {git} commit -q --allow-empty -m a -m 'Cause-of: {shards}'"
        ));
    }

    fn write(&self, file: &str, text: &str) {
        fs::write(self.directory.path().join(file), text).unwrap();
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.directory.path().join(file)).unwrap_or_default()
    }

    fn expect(&self, list: &str) {
        self.write("tests/qualify/expected.yaml", list);
    }

    /// The commands that have run since the last call.
    fn ran(&self) -> String {
        let names = self.read("ran").trim().replace('\n', " ");
        self.write("ran", "");
        names
    }

    fn is_daemon_running(&self) -> bool {
        let pid: u32 = self.read("pid").trim().parse().unwrap();
        Path::new(&format!("/proc/{pid}")).exists()
    }

    fn qualify(&self, arguments: &str) -> Command {
        self.write("tests/qualify/suites.yaml", &self.table.to_string());
        let mut command = Command::new(env!("CARGO_BIN_EXE_xtask"));
        command
            .args(["qualify", "--workspace"])
            .arg(self.directory.path());
        command
            .args(arguments.split_whitespace())
            .env("PINTLE_SEEDS", "0");
        command
    }

    #[track_caller]
    fn green(&self, arguments: &str) {
        let output = self.qualify(arguments).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    #[track_caller]
    fn red(&self, arguments: &str, phrases: &[&str]) {
        let output = self.qualify(arguments).output().unwrap();
        let text = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
        assert!(!output.status.success(), "{text}");
        let words = Vec::from_iter(text.split_whitespace()).join(" ");
        for phrase in phrases {
            assert!(words.contains(phrase), "no {phrase:?} in\n{text}");
        }
    }
}

#[track_caller]
fn wait_until(condition: impl Fn() -> bool) {
    let start = Instant::now();
    while !condition() {
        assert!(start.elapsed() < Duration::from_secs(60), "timed out");
        std::thread::sleep(Duration::from_millis(20));
    }
}

mod long {
    use super::*;

    #[test]
    fn a_killed_run_leaves_no_process_and_resumes() {
        for signal in [Signal::KILL, Signal::INT] {
            let hang = format!(
                "{PASS}; [ ! -e pid ] || exit 0; trap 'echo yes >cleaned' TERM; sleep 300 & {DAEMON}; wait"
            );
            let repository = Repository::new(&[("a", PASS), ("b", &hang), ("c", PASS)]);
            let mut run = repository
                .qualify("")
                .process_group(0)
                .stderr(Stdio::null())
                .spawn()
                .unwrap();
            wait_until(|| !repository.read("pid").is_empty());
            repository.red("", &["is another run in progress?"]);
            kill_process_group(Pid::from_child(&run), signal).unwrap();
            assert!(!run.wait().unwrap().success());
            wait_until(|| !repository.is_daemon_running());
            assert_eq!(repository.read("cleaned"), "yes\n");
            repository.red("--status", &["a passed", "b not-run", "c not-run"]);
            repository.green("");
            assert_eq!(repository.ran(), "a b b c");
        }
    }

    #[test]
    fn a_failure_runs_first_and_is_red_until_a_later_commit_names_its_cause() {
        let planted = format!("{PASS}; [ -e luck ] || {{ echo 'FAILED: planted'; exit 1; }}");
        let mut repository = Repository::new(&[("a", PASS), ("b", &planted), ("c", PASS)]);
        repository.explain("b");
        repository.red(
            "",
            &["a passed", "b failed", "b: failure: planted", "c passed"],
        );
        repository.shell("touch luck; echo edit >a");
        repository.red("", &["b flaky", "b: failure: planted"]);
        assert_eq!(repository.ran(), "a b c b a");
        repository.red("--again --only b", &["b flaky"]);
        assert!(
            repository
                .read("docs/reference/qualification.md")
                .contains("| b | flaky |")
        );
        repository.write("product", "an edit");
        repository.explain("a b/1");
        repository.red(
            "--status",
            &["b stale", "planted; its command failed; open since"],
        );
        repository.red("", &["b flaky"]);
        repository.table["suites"][1]["name"] = "renamed".into();
        repository.red("", &["b has an open failure"]);
        repository.table["suites"][1]["name"] = "b".into();
        repository.explain("b");
        repository.green("");
        assert!(
            !repository
                .read("tests/qualify/record.yaml")
                .contains("planted")
        );
    }

    #[test]
    fn a_suite_that_shrinks_is_red_and_its_notes_are_recorded() {
        let mut repository = Repository::new(&[("a", &format!("{PASS}; echo '== note: of May'"))]);
        repository.green("");
        repository.table["suites"][0]["least-passed"] = 2.into();
        let shrunk = "a: 1 tests have passed, and at least 2 must";
        repository.red("--status", &["a failed", shrunk, "a: of May"]);
    }

    #[test]
    fn a_pass_is_kept_over_three_fixes_of_the_product_at_most() {
        let repository = Repository::new(&[("a", PASS), ("b", PASS)]);
        repository.write(".gitignore", "target/qualify\nran");
        repository.green("");
        for (fix, repeated) in [("1", "a"), ("2", "a"), ("3", "a"), ("4", "b a")] {
            repository.ran();
            repository.commit();
            repository.write("product", fix);
            repository.commit();
            repository.green("--fix-touches a");
            repository.green("");
            let sorted = |names: &str| BTreeSet::from_iter(names.split(' ').map(str::to_owned));
            assert_eq!(sorted(&repository.ran()), sorted(repeated), "{fix}");
        }
    }

    #[test]
    fn a_skip_is_red_unless_it_is_listed_and_then_it_must_occur() {
        let skip = format!("{PASS}; [ -e tool ] || echo 'SKIPPED: t\tno tool' >&2");
        let repository = Repository::new(&[("a", &skip)]);
        repository.red("", &["a failed", "unexpected skip: t: no tool"]);
        repository.expect("[{suites: [a], outcome: skipped, test: t, reason: r}]");
        repository.explain("a");
        repository.green("");
        repository.expect("[{suites: [a], outcome: skipped, test: t, reason: reworded}]");
        repository.green("--status");
        repository.write("tool", "");
        repository.red("--again", &["a failed", "expected, but in no shard: t"]);
    }

    #[test]
    fn an_expected_failure_excuses_neither_a_crash_nor_a_pass() {
        let failure = "echo 'running 1 test'; echo 'test known ... FAILED'";
        let repository = Repository::new(&[
            (
                "a",
                &format!("{failure}; echo 'test result: FAILED.'; exit 101"),
            ),
            ("b", &format!("{failure}; exit 134")),
            ("c", "echo 'ok: known'"),
        ]);
        repository.expect("[{suites: [a, b, c], outcome: failed, test: known, reason: r}]");
        repository.red(
            "",
            &[
                "a passed",
                "b: its command failed",
                "c: unexpected pass: known",
            ],
        );
    }

    #[test]
    fn a_shard_without_a_test_is_red_unless_it_is_a_build() {
        let mut repository = Repository::new(&[
            ("a", "echo 'running 0 tests'"),
            ("b", DAEMON),
            ("c", "false"),
        ]);
        repository.table["suites"][1]["is-build"] = true.into();
        repository.table["suites"][2]["is-build"] = true.into();
        repository.red(
            "",
            &["a failed", "a: it ran no test", "b passed", "c failed"],
        );
        assert!(!repository.is_daemon_running());
    }

    #[test]
    fn the_timeout_applies_to_tests_and_not_to_their_set_up() {
        let mut repository = Repository::new(&[
            ("a", &format!("{DAEMON}; echo '== testing'; sleep 300")),
            ("b", &format!("sleep 0.5; {PASS}")),
        ]);
        repository.table["timeout-seconds"] = 0.into();
        repository.red("", &["a failed", "a: it timed out", "b passed"]);
        assert!(!repository.is_daemon_running());
    }

    #[test]
    fn what_cannot_run_is_named_first_and_is_not_flaky_later() {
        let mut repository =
            Repository::new(&[("a", &format!("test -e mirror; {PASS}")), ("b", PASS)]);
        repository.table["suites"][1]["needs"] = json!(["sh", "no-such-tool"]);
        let first = "missing: no-such-tool on PATH, for b == a: running";
        repository.red("", &[first, "a could-not-run", "b could-not-run"]);
        assert_eq!(repository.ran(), "a");
        repository.write("mirror", "");
        repository.table["suites"][1]["needs"] = json!(["sh"]);
        repository.green("");
    }

    #[test]
    fn a_repetition_that_cannot_run_is_red_and_keeps_the_earlier_pass() {
        let mut repository = Repository::new(&[("a", &format!("test ! -e offline; {PASS}"))]);
        repository.green("");
        repository.write("offline", "");
        repository.red("--again", &["1 shards could not run again"]);
        repository.table["suites"][0]["needs"] = json!(["no-such-tool"]);
        repository.red("--again", &["1 shards could not run again"]);
        assert_eq!(repository.ran(), "a a");
        repository.green("--status");
    }

    #[test]
    fn a_build_that_recovers_is_flaky_only_if_a_test_had_failed() {
        let doctest = "[ -e luck ] || { echo 'test example ... FAILED'; exit 1; }";
        let mut repository = Repository::new(&[("a", "test -e luck"), ("b", doctest)]);
        repository.table["suites"][0]["is-build"] = true.into();
        repository.table["suites"][1]["is-build"] = true.into();
        repository.red("", &["a failed", "b failed"]);
        repository.write("luck", "");
        repository.red("", &["a passed", "b flaky"]);
        repository.red("--again", &["a passed", "b flaky"]);
    }

    #[test]
    fn a_product_is_packaged_once_and_an_edit_repeats_only_what_it_touches() {
        let test = format!(r#"cmp product "$PINTLE_BINARY"; [ -z "$PINTLE_SEEDS" ]; {PASS}"#);
        let mut repository = Repository::new(&[("a", &test), ("b", &test)]);
        let run = r#"echo package >>ran; [ ! -e broken ]; cp product "$OUT/binary""#;
        repository.table["setups"]["package"] =
            json!({"run": run, "exports": {"PINTLE_BINARY": "binary"}});
        for index in 0..2 {
            repository.table["suites"][index]["setup"] = "package".into();
        }
        for (file, repeated) in [("product", "package a b"), ("docs/page.md", ""), ("b", "b")] {
            repository.write(file, "edited");
            repository.green("");
            assert_eq!(repository.ran(), repeated);
        }
        repository.commit();
        let mut clone = Repository::new(&[]);
        clone.table = repository.table.clone();
        clone.shell(&format!(
            "git fetch -q '{}'; git checkout -qf FETCH_HEAD",
            repository.directory.path().display()
        ));
        clone.green("--status");

        repository.shell("echo again >product; touch broken");
        repository.red("--status", &["a stale", "b stale"]);
        repository.red("", &["a could-not-run", "b: the set-up package failed"]);
        assert_eq!(repository.ran(), "package");
    }

    #[test]
    fn the_oldest_results_that_fit_the_budget_run_first() {
        let mut repository = Repository::new(&[("a", PASS), ("b", PASS), ("c", PASS), ("d", PASS)]);
        repository.table["suites"][2]["shards"][0]["minutes"] = 15.into();
        let record = "a: {outcome: passed, time: 2}\nb: {outcome: passed, time: 1}";
        repository.write("tests/qualify/record.yaml", record);
        repository.red("--for 10m", &["c not-run"]);
        assert_eq!(repository.ran(), "d b a");
    }

    #[test]
    fn bad_input_and_edits_during_a_run_record_nothing() {
        let repository = Repository::new(&[("a", &format!("echo edit >>product; {PASS}"))]);
        repository.red("--only b", &["no suite or shard is named b"]);
        repository.red("--for soon", &["invalid value 'soon'"]);
        repository.red("", &["have changed during the run"]);
        repository.red("--status", &["a not-run"]);
        repository.write("tests/qualify/record.yaml", "<<<<<<< ours");
        repository.red("", &["failed to read tests/qualify/record.yaml"]);
    }

    #[test]
    fn a_fix_keeps_only_the_passes_that_it_does_not_touch_and_marks_them() {
        let planted = format!("{PASS}; [ -s product ] || {{ echo 'FAILED: planted'; exit 1; }}");
        let mut repository =
            Repository::new(&[("a", PASS), ("b", PASS), ("c", PASS), ("d", &planted)]);
        repository.table["suites"][0]["after-every-fix"] = true.into();
        repository.red("", &["d failed"]);
        assert_eq!(repository.ran(), "a b c d");
        repository.shell("echo fix >product; echo target/qualify >.gitignore");
        repository.red("--fix-touches b", &["commit the fix first"]);
        repository.explain("d");
        repository.red("--fix-touches e", &["no suite or shard is named e"]);
        repository.green("--fix-touches b");
        repository.green("--fix-touches d");
        repository.red("--status", &["a stale", "b stale", "c passed", "d stale"]);
        repository.green("");
        assert_eq!(repository.ran(), "d a b");
        let marked_rows = || {
            let page = repository.read("docs/reference/qualification.md");
            let rows = page.lines().filter(|line| line.starts_with('|'));
            String::from_iter(
                rows.filter(|row| row.ends_with("| earlier |"))
                    .map(|row| &row[..5]),
            )
        };
        assert_eq!(marked_rows(), "| c |");
        let page = repository.read("docs/reference/qualification.md");
        assert!(page.contains("Of 4 suites, 3 ran on the final product."));
        repository.green("--again --only c");
        assert_eq!(marked_rows(), "");
    }

    #[test]
    fn a_fix_hides_no_failure_new_command_or_forgotten_suite() {
        let planted = format!("{PASS}; [ -e mended ] || {{ echo 'FAILED: planted'; exit 1; }}");
        let mut repository =
            Repository::new(&[("a", PASS), ("b", PASS), ("c", PASS), ("d", &planted)]);
        repository.red("--only d", &["d failed"]);
        repository.shell("echo fix >product; touch mended; echo target/qualify >.gitignore");
        repository.red("", &["d flaky"]);

        repository.write("product", "");
        repository.table["suites"][2]["shards"][0]["run"] = "false".into();
        repository.red("--status", &["b stale"]);
        repository.commit();
        repository.green("--fix-touches a");
        repository.red("--status", &["b passed", "c stale", "d stale"]);
        repository.green("--fix-touches b d");
        repository.red("--status", &["a stale", "b stale"]);
        repository.red("--only d", &["d flaky"]);
    }
}
