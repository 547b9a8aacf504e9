//! Tests with given ratios: which cases are rerun, and what counts as a regression.

use super::*;
use crate::metric::{Metric, Row};
use crate::plan::goal;
use crate::workload::Workload;
use crate::workload::idle::Idle;

const CPU: Goal = goal("put", Metric::CpuUsPerOp, None, 0.5);
const RATE: Goal = goal("keys: load", Metric::OpsPerSecond, None, 1.5);

fn cases(names: &[&str]) -> Vec<Case> {
    let idle = Workload::Idle(Idle { seconds: 0.0 });
    let case = |name: &&str| Case::new(name, idle.clone());
    names.iter().map(case).collect()
}

fn row(goal: Goal, value: f64) -> Row {
    Row {
        name: goal.row.to_owned(),
        figures: [(goal.metric, value)].into(),
        error: None,
    }
}

/// The cases that were run and the verdict, given each round's ratio of ours to the earlier build.
async fn outcome(at_least: usize, cpu: &[f64], rate: &[f64]) -> (String, Result<(), String>) {
    let mut ran = Vec::new();
    let run = async |round: usize, cases: &[Case], rows: &mut Vec<Compared>| {
        // The machine's speed differs in each round.
        let earlier = 10.0 * (round + 1) as f64;
        for case in cases {
            ran.push(case.name.clone());
            let (goal, ratios) = match case.name.as_str() {
                "put" => (CPU, cpu),
                _ => (RATE, rate),
            };
            compare::add(rows, crate::OURS, round, row(goal, earlier * ratios[round]));
            compare::add(rows, EARLIER, round, row(goal, earlier));
        }
        Ok(())
    };
    let measurements = measure(&cases(&["put", "key", "keys"]), &[CPU, RATE], at_least, run).await;
    let verdict = check(&measurements.unwrap()).map_err(|error| error.to_string());
    (ran.join(" "), verdict)
}

#[tokio::test]
async fn unregressed_cases_run_once_and_those_without_goals_never() {
    assert_eq!(
        outcome(1, &[1.1], &[0.8]).await,
        ("put keys".into(), Ok(()))
    );
    assert_eq!(
        outcome(1, &[0.3], &[3.0]).await,
        ("put keys".into(), Ok(()))
    );
}

#[tokio::test]
async fn the_requested_rounds_always_run() {
    let (ran, verdict) = outcome(2, &[1.0; 2], &[1.0; 2]).await;
    assert_eq!((ran.as_str(), verdict), ("put keys put keys", Ok(())));
}

#[tokio::test]
async fn a_bad_round_is_outvoted() {
    let (ran, verdict) = outcome(1, &[1.6, 1.0, 0.9], &[1.0]).await;
    assert_eq!((ran.as_str(), verdict), ("put keys put put", Ok(())));
}

#[tokio::test]
async fn good_rounds_do_not_hide_a_regression() {
    let (_, verdict) = outcome(1, &[1.15, 1.4, 1.3, 0.9, 1.5, 1.3, 1.2], &[1.0]).await;
    assert_eq!(
        verdict.unwrap_err(),
        "regressed:\n  put, CPU us/op: 1.30x of the earlier build's"
    );
}

#[tokio::test]
async fn a_rate_regresses_when_it_is_less_than_half() {
    assert_eq!(outcome(1, &[1.24; ROUNDS], &[0.51; ROUNDS]).await.1, Ok(()));
    assert_eq!(
        outcome(1, &[1.0], &[0.49; ROUNDS]).await.1.unwrap_err(),
        "regressed:\n  keys: load, ops/s: 0.49x of the earlier build's"
    );
}

#[tokio::test]
async fn a_missing_comparison_fails() {
    let failure = async |name, earlier: Row| {
        let run = async |round, _: &[Case], rows: &mut Vec<Compared>| {
            compare::add(rows, crate::OURS, round, row(CPU, 1.0));
            compare::add(rows, EARLIER, round, earlier.clone());
            Ok(())
        };
        let measurements = measure(&cases(&[name]), &[CPU], 1, run).await;
        measurements.err().unwrap().to_string()
    };
    let broken = Row {
        error: Some("no leader".into()),
        ..row(CPU, 1.0)
    };
    assert_eq!(failure("put", broken).await, "put: earlier: no leader");
    assert_eq!(
        failure("put", row(CPU, 0.0)).await,
        "put, CPU us/op: not measured"
    );
    assert_eq!(
        failure("get", row(CPU, 1.0)).await,
        "none of these rows has a goal to compare"
    );
}
