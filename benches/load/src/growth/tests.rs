use std::collections::BTreeMap;

use super::*;
use crate::compare::Samples;

#[test]
fn measured_sweeps_are_plotted() {
    let sweeps = sweeps(1_000_000);
    let sweep = &sweeps[0];
    let measurements = |value: f64| {
        let samples = Samples(BTreeMap::from([(0, value)]));
        BTreeMap::from([(Metric::CpuUsPerOp, samples)])
    };
    let rows: Vec<Compared> = sweep
        .cases()
        .zip([30.0, 31.0, 35.0])
        .map(|(case, cpu)| Compared {
            name: case.name,
            ours: measurements(cpu),
            theirs: measurements(cpu * 2.0),
            errors: Vec::new(),
        })
        .collect();
    let chart = sweep.chart(Metric::CpuUsPerOp, &rows);
    assert_eq!(
        chart.lines[1].points,
        [(10_000.0, 60.0), (100_000.0, 62.0), (1_000_000.0, 70.0)]
    );
    let dir = tempfile::tempdir().unwrap();
    draw(&sweeps, &rows, dir.path()).unwrap();
    // The others have nothing to show.
    let files = std::fs::read_dir(dir.path()).unwrap();
    let files: Vec<_> = files.map(|file| file.unwrap().file_name()).collect();
    assert_eq!(files, ["put-by-keys.svg"]);
    let text = std::fs::read_to_string(dir.path().join("put-by-keys.svg")).unwrap();
    for part in ["<svg", "ours", "etcd", "keys", "CPU us/op", "</svg>"] {
        assert!(text.contains(part), "{part}");
    }
}

#[test]
fn row_and_file_names_are_unique() {
    let sweeps = sweeps(10_000_000);
    let mut names: Vec<String> = sweeps
        .iter()
        .flat_map(Sweep::cases)
        .map(|case| case.name)
        .collect();
    for sweep in &sweeps {
        names.extend(sweep.metrics.iter().map(|metric| sweep.file(*metric)));
    }
    let count = names.len();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), count);
}

#[test]
fn only_sweeps_by_members_have_a_cluster_of_their_own_size() {
    let sweeps = sweeps(10_000);
    let cases = sweeps.iter().flat_map(Sweep::cases);
    let own: Vec<_> = cases
        .filter_map(|case| Some((case.members?, case.name)))
        .collect();
    let expected = [1, 3, 5, 7].map(|count| (count, format!("put: {count} members")));
    assert_eq!(own, expected);
}

#[test]
fn every_row_with_a_goal_takes_turns_with_the_first_of_its_sweep() {
    let is_judged = |case: &Case| GOALS.iter().any(|goal| goal.row == case.name);
    for sweep in sweeps(1_000_000) {
        let group = sweep
            .cases()
            .any(|case| is_judged(&case))
            .then_some(sweep.work);
        assert!(sweep.cases().all(|case| case.group == group), "{sweep:?}");
    }
}

#[test]
fn a_cost_is_relative_to_the_first_point_in_the_same_round() {
    let row = |name: &str, costs: [f64; 2]| Compared {
        name: name.to_owned(),
        ours: BTreeMap::from([(
            Metric::CpuUsPerOp,
            Samples(costs.into_iter().enumerate().collect()),
        )]),
        ..Compared::default()
    };
    let mut rows = [
        row("get: 10000 keys", [10.0, 20.0]),
        row("get: 1000000 keys", [15.0, 40.0]),
        row("put: 1000000 keys", [30.0, 30.0]),
    ];
    relate(&sweeps(1_000_000), &mut rows);
    let judged = rows.map(|row| Some(row.judged(Metric::TimesFirstCpu)?.values()));
    assert_eq!(judged, [Some(vec![1.0, 1.0]), Some(vec![1.5, 2.0]), None]);
}

#[test]
fn every_goal_has_its_row() {
    let sweeps = sweeps(1_000_000);
    for goal in GOALS {
        let mut cases = sweeps.iter().flat_map(Sweep::cases);
        assert!(cases.any(|case| case.name == goal.row), "{}", goal.row);
    }
}
