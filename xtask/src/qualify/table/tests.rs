//! Checks the committed table against xtask's command line and the tests' sources.

use clap::{CommandFactory as _, Parser as _};

use super::*;
use crate::qualify::keys::{files, pathspecs};
use crate::qualify::{page, record};
use crate::{Task, workspace};

fn table() -> Table {
    Table::read(&workspace()).unwrap()
}

/// The arguments that a shard gives to xtask.
fn arguments(shard: &Shard) -> &str {
    shard.run.split_once("cargo xtask ").unwrap().1
}

/// For each shard whose arguments begin with these words, the remaining ones.
fn runs_of(words: &str) -> Vec<String> {
    let rest = |job: Job<'_>| {
        let all = format!("{} ", arguments(job.shard));
        Some(all.strip_prefix(&format!("{words} "))?.trim().to_owned())
    };
    table().jobs().filter_map(rest).collect()
}

fn sorted(mut names: Vec<String>) -> Vec<String> {
    assert!(!names.is_empty());
    names.sort();
    names
}

fn operands_of(words: &str) -> Vec<String> {
    let all = runs_of(words).join(" ");
    sorted(
        all.split(' ')
            .filter(|it| !it.starts_with("--"))
            .map(str::to_owned)
            .collect(),
    )
}

fn possible_values(task: &str, argument: &str) -> Vec<String> {
    let command = Task::command();
    let mut arguments = command.find_subcommand(task).unwrap().get_arguments();
    let values = arguments
        .find(|it| it.get_id() == argument)
        .unwrap()
        .get_possible_values();
    sorted(values.iter().map(|it| it.get_name().to_owned()).collect())
}

fn text(file: &str) -> String {
    fs::read_to_string(workspace().join(file)).unwrap_or_default()
}

#[test]
fn shards_are_estimated_at_fifteen_minutes_each_and_ten_hours_in_all() {
    let table = table();
    for job in table.jobs() {
        assert!(
            (1..=job.max_minutes()).contains(&job.shard.minutes),
            "{}",
            job.id()
        );
    }
    let total: u64 = table.jobs().map(|job| job.shard.minutes).sum();
    let extra: u64 = table.jobs().map(|job| job.suite.extra_minutes).sum();
    assert!(total <= 10 * 60 + extra, "{total} minutes");
}

#[test]
fn only_the_soak_and_the_slow_tests_have_more_time() {
    let table = table();
    for job in table.jobs() {
        let id = job.id();
        let extra = match job.suite.name.as_str() {
            "soak" => 120,
            "conformance-slow" => 20,
            _ => 0,
        };
        assert_eq!(job.max_minutes(), 15 + extra, "{id}");
        assert_eq!(
            table.timeout(job.suite).as_secs(),
            (30 + extra) * 60,
            "{id}"
        );
    }
}

#[test]
fn every_shard_is_a_valid_command_and_declares_root() {
    let mut invalid = String::new();
    for job in table().jobs() {
        let words = ["xtask"].into_iter().chain(arguments(job.shard).split(' '));
        let needs_root = match Task::try_parse_from(words) {
            Ok(Task::Test { suite }) => suite.needs_root(),
            Ok(task) => matches!(task, Task::Conformance(_) | Task::Guest(_) | Task::Upgrade),
            Err(error) => {
                invalid += &format!("{}: {error}", job.id());
                continue;
            }
        };
        assert!(
            !needs_root || job.suite.needs.contains(&"root".into()),
            "{}",
            job.id()
        );
    }
    assert!(invalid.is_empty(), "{invalid}");
}

#[test]
fn every_suite_has_a_least_number_of_tests() {
    for suite in table().suites {
        assert!(suite.least_passed >= suite.shards.len(), "{}", suite.name);
    }
}

#[test]
fn every_suite_has_a_shard() {
    let command = Task::command();
    let tests = command.find_subcommand("test").unwrap().get_subcommands();
    let mut wanted = Vec::from_iter(tests.map(|it| format!("test {}", it.get_name())));
    wanted.retain(|words| !words.ends_with("-record"));
    let suites = possible_values("conformance", "suite");
    wanted.extend(suites.iter().map(|it| format!("conformance --suite {it}")));
    let variants = ["--partition", "--ha", "--ip-family ipv6", "--others"];
    wanted.extend(variants.map(|it| format!("conformance {it}")));
    wanted.extend(
        [
            "ci",
            "ci --long",
            "lint",
            "audit",
            "upgrade",
            "guest --partition",
            "guest --quick-start",
        ]
        .map(String::from),
    );
    wanted.retain(|words| runs_of(words).is_empty());
    assert!(wanted.is_empty(), "no shard runs {wanted:?}");
}

#[test]
fn every_fuzz_target_and_topic_has_one_shard() {
    assert_eq!(operands_of("fuzz"), possible_values("fuzz", "targets"));
    // A generated topic has only a recording.
    let directories = ["scenarios", "recording"].map(|it| format!("tests/clusterdiff/{it}"));
    let files = files(&workspace(), &directories).unwrap();
    let topic = |file: &String| Path::new(file).file_stem().unwrap().display().to_string();
    let topics = BTreeSet::from_iter(files.iter().map(topic));
    assert_eq!(operands_of("test clusterdiff"), Vec::from_iter(topics));
}

#[test]
fn every_module_of_drills_has_one_shard() {
    let drills = ["tests/drills/*.rs", ":!tests/drills/soak.rs"].map(String::from);
    let mut files = files(&workspace(), &drills).unwrap();
    files.retain(|file| {
        ["#[test]", "#[tokio::test"]
            .iter()
            .any(|it| text(file).contains(it))
    });
    let filter = |file: &String| format!("{}::", file.split(['/', '.']).nth(2).unwrap());
    let modules = BTreeSet::from_iter(files.iter().map(filter));
    assert_eq!(operands_of("test drills"), Vec::from_iter(modules));
}

#[test]
fn a_partitioned_suite_has_all_its_parts() {
    for suite in table().suites {
        let mut shards = suite.shards.iter();
        if let Some((command, _)) = shards.find_map(|it| it.run.split_once("--partition")) {
            for (number, shard) in (1..).zip(&suite.shards) {
                assert_eq!(
                    shard.run,
                    format!("{command}--partition {number}/{}", suite.shards.len())
                );
            }
        }
    }
}

#[test]
fn a_test_reads_each_variable_that_a_shard_sets() {
    let files = files(&workspace(), &["*tests/*.rs".into(), ":!xtask".into()]).unwrap();
    let code = String::from_iter(files.iter().map(|file| text(file)));
    for job in table().jobs() {
        for (name, _) in job.shard.run.split(' ').map_while(|it| it.split_once('=')) {
            // That suite adds the prefix itself.
            let literal = format!("\"{}\"", name.trim_start_matches("PINTLE_INFLATE_"));
            assert!(code.contains(&literal), "{}: {name}", job.id());
        }
    }
}

#[test]
fn pages_are_sources_of_the_suites_that_read_them_and_not_of_the_product() {
    let table = table();
    let list = |pathspecs: &[String]| files(&workspace(), pathspecs).unwrap();
    let pages = list(&["docs".into(), "README.md".into()]);
    assert!(
        !list(&table.product)
            .iter()
            .any(|file| pages.contains(file) || file.ends_with(".md"))
    );
    let sources = BTreeSet::from_iter(table.suites.iter().flat_map(|suite| &suite.sources));
    let files_of = BTreeMap::from_iter(
        sources
            .into_iter()
            .map(|it| (it, list(pathspecs(&table, it)))),
    );
    let mut readers = Vec::new();
    for test in list(&["tests/*.rs".into()]) {
        let code = text(&test);
        let literals =
            BTreeSet::from_iter(code.split('"').map(|it| it.trim_start_matches(['.', '/'])));
        let read = pages.iter().filter(|page| literals.contains(page.as_str()));
        readers.extend(read.map(|page| (test.clone(), page)));
    }
    assert!(!readers.is_empty());
    for suite in &table.suites {
        let has = |file: &str| {
            suite
                .sources
                .iter()
                .any(|it| files_of[it].iter().any(|it| it == file))
        };
        assert!(!has(record::FILE) && !has(page::FILE), "{}", suite.name);
        for (test, page) in readers
            .iter()
            .filter(|(test, _)| has(test) && !suite.is_build)
        {
            assert!(
                has(page),
                "{test} reads {page}: add it to the sources of {} in {FILE}",
                suite.name
            );
        }
    }
}
