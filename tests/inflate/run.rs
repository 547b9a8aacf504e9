//! Chooses the cases, checks each, and prints statistics.

use std::env;
use std::time::Duration;

use harness::eventually;
use harness::machines::Network;
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;

use crate::case::{Case, Fill};
use crate::devices::Scenario;
use crate::kinds::{self, Kind};
use crate::node::Node;
use crate::object;
use crate::trial::{self, Fault, Outcome, Read};

/// Ten times the size may cost this many times the CPU time.
const MAX_RATIO: f64 = 15.0;
/// A cheaper case is not compared with its tenth, since background work would decide the ratio.
const MIN_COMPARED: Duration = Duration::from_millis(200);
/// The unrelated Deployment is rolled out beside one of this many stored objects.
const ROLLOUT_PERIOD: usize = 10;

fn number(name: &str, default: usize) -> usize {
    env::var(format!("PINTLE_INFLATE_{name}")).map_or(default, |it| it.parse().unwrap())
}

fn words(name: &str) -> Option<Vec<String>> {
    let text = env::var(format!("PINTLE_INFLATE_{name}")).ok()?;
    Some(text.split(',').map(str::to_owned).collect())
}

/// The highest value of a measurement, and its case.
#[derive(Default)]
struct Highest(f64, String);

impl Highest {
    fn record(&mut self, value: f64, case: &Case) {
        if value > self.0 {
            *self = Self(value, case.to_string());
        }
    }
}

#[derive(Default)]
struct Stats {
    cases: usize,
    stored: usize,
    compared: usize,
    memory: Highest,
    livez: Highest,
    cpu: Highest,
    ratio: Highest,
    failures: Vec<String>,
}

struct Run<'a> {
    network: &'a Network,
    /// None after a fault, so that the next case gets a new one.
    node: Option<Node>,
    read: Read,
    stats: Stats,
    is_verbose: bool,
}

pub(crate) fn run() {
    let network = Network::new();
    let node = Node::start(&network);
    let kinds = kinds::editable(&node.admin);
    let replayed = words("CASES");
    let mut run = Run {
        network: &network,
        node: Some(node),
        read: Read::default(),
        stats: Stats::default(),
        is_verbose: replayed.is_some() || number("VERBOSE", 0) > 0,
    };
    if let Some(cases) = replayed {
        for text in cases {
            let case = Case::parse(&text).unwrap_or_else(|| panic!("{text} is not a case"));
            run.case(kinds.iter().find(|it| it.id == case.kind).unwrap(), &case);
        }
    } else {
        let names = words("KINDS");
        let is_chosen = |kind: &&Kind| names.as_ref().is_none_or(|it| it.contains(&kind.name));
        for scenario in Scenario::ALL {
            let is_named = |name: &String| name == "Devices" || *name == format!("{scenario:?}");
            if names.as_ref().is_none_or(|it| it.iter().any(is_named)) {
                run.scenario(scenario);
            }
        }
        kinds.iter().filter(is_chosen).for_each(|it| run.kind(it));
    }
    let stats = run.stats;
    let panics = run.node.map_or(Ok(()), |node| node.check_panics());
    println!(
        "{} cases, {} stored, {} compared with their tenth",
        stats.cases, stats.stored, stats.compared
    );
    for (name, Highest(value, case)) in [
        ("resident memory, MiB", &stats.memory),
        ("latency of /livez, s", &stats.livez),
        ("CPU time, s", &stats.cpu),
        ("CPU time over that of a tenth", &stats.ratio),
    ] {
        println!("highest {name}: {value:.1} by {case}");
    }
    panics.unwrap();
    assert!(stats.cases > 0, "no kind was chosen");
    assert!(stats.failures.is_empty(), "{}", stats.failures.join("\n"));
}

impl Run<'_> {
    fn scenario(&mut self, scenario: Scenario) {
        let mut node = self
            .node
            .take()
            .unwrap_or_else(|| Node::start(self.network));
        self.stats.cases += 1;
        let start = node.cgroup.cpu_time();
        match scenario.run(&mut node).and_then(|()| node.take_livez()) {
            Ok(livez) => {
                let (cpu, memory) = (node.cgroup.cpu_time() - start, node.take_peak().unwrap());
                println!(
                    "{scenario:?}: {cpu:.1?} of CPU time, {memory} MiB, /livez within {livez:?}"
                );
                self.node = Some(node);
            }
            Err(fault) => {
                let failure = format!("PINTLE_INFLATE_KINDS={scenario:?}: {fault}");
                println!("FAILED {failure}");
                self.stats.failures.push(failure);
            }
        }
    }

    fn kind(&mut self, kind: &Kind) {
        let node = self.node.get_or_insert_with(|| Node::start(self.network));
        let sample = object::sample(kind).to_string();
        let small = trial::measure(node, kind, sample.as_bytes(), |node| {
            trial::list(node, kind)
        })
        .unwrap();
        assert!(
            small.is_stored(),
            "{}: {}",
            kind.id,
            small.response.excerpt()
        );

        // A kind's cases do not depend on which other kinds are chosen.
        let seed = (number("SEED", 1) as u64) << 32 | u64::from(crc32c::crc32c(kind.id.as_bytes()));
        let mut random = StdRng::seed_from_u64(seed);
        let mut singles = Case::singles(kind, &mut random);
        let all = singles.len();
        singles.shuffle(&mut random);
        let (in_templates, mut seen) = (number("TEMPLATES", all), 0);
        singles.retain(|case| {
            let is_in_template = case.path().contains("template.spec.");
            seen += usize::from(is_in_template);
            !is_in_template || seen <= in_templates
        });
        singles.truncate(number("SINGLES", all));
        let tried = singles.len();
        // Only what is stored reaches the controllers and the node.
        let mut stored = singles.clone();
        stored.retain(|case| self.case(kind, case));
        let mut pairs = 0;
        for index in 0..number("PAIRS", 100).min(all) {
            let from = if index % 4 == 3 { &singles } else { &stored };
            if let Some(pair) = Case::pair(from, &mut random) {
                self.case(kind, &pair);
                pairs += 1;
            }
        }
        println!(
            "{}: {tried} of {all} single cases, {} of them stored; {pairs} pairs",
            kind.id,
            stored.len()
        );
    }

    /// Runs a case, and returns whether its object was stored without a fault.
    fn case(&mut self, kind: &Kind, case: &Case) -> bool {
        let mut node = self
            .node
            .take()
            .unwrap_or_else(|| Node::start(self.network));
        self.stats.cases += 1;
        let fault = match self.judge(&mut node, kind, case) {
            Ok(outcome) => {
                self.node = Some(node);
                return outcome.is_stored();
            }
            Err(fault @ Fault::Superlinear { .. }) => {
                self.node = Some(node);
                fault
            }
            Err(_) if eventually(Duration::from_secs(2), || !node.machine.is_running()) => {
                Fault::Died
            }
            Err(fault) => fault,
        };
        let failure = format!("PINTLE_INFLATE_CASES='{case}': {fault}");
        println!("FAILED {failure}");
        self.stats.failures.push(failure);
        false
    }

    fn judge(&mut self, node: &mut Node, kind: &Kind, case: &Case) -> Result<Outcome, Fault> {
        let object = object::inflated(kind, case, 1);
        let stats = &mut self.stats;
        let outcome = trial::measure(node, kind, &object, |node| {
            if stats.stored.is_multiple_of(ROLLOUT_PERIOD) || stats.cases == 1 {
                node.roll_out()?;
                node.check_panics()?;
            }
            stats.stored += 1;
            trial::list(node, kind)
        })?;
        self.read.repeat(node, kind, &object, &outcome.response)?;
        if outcome.response.code == 500 {
            node.check_panics()?;
        }
        let (memory, livez) = (node.take_peak().ok_or(Fault::Died)?, node.take_livez()?);
        stats.memory.record(memory as f64, case);
        stats.livez.record(livez.as_secs_f64(), case);
        stats.cpu.record(outcome.cpu.as_secs_f64(), case);
        if self.is_verbose {
            let (code, cpu) = (outcome.response.code, outcome.cpu.as_millis());
            let size = outcome.response.body.len();
            println!("{case}: {code}, {size} bytes, {cpu} ms, {memory} MiB");
        }
        if outcome.cpu >= MIN_COMPARED {
            self.compare(node, kind, case, outcome.cpu)?;
        } else if !outcome.is_stored() && case.inflations[0].fill == Fill::Distinct {
            // The field's own limit may admit a tenth, as that of annotations does.
            let tenth = object::inflated(kind, case, 10);
            trial::measure(node, kind, &tenth, |node| trial::list(node, kind))?;
        }
        Ok(outcome)
    }

    /// The benchmark. A case that seems too costly is judged by the median of three rounds, each of which measures
    /// both sizes, since the speed of a shared machine changes within seconds.
    fn compare(
        &mut self,
        node: &mut Node,
        kind: &Kind,
        case: &Case,
        full: Duration,
    ) -> Result<(), Fault> {
        let mut cost = |fraction| {
            let object = object::inflated(kind, case, fraction);
            trial::measure(node, kind, &object, |_| Ok(())).map(|it| it.cpu)
        };
        let mut round = Round {
            full,
            tenth: cost(10)?,
        };
        if round.ratio() > MAX_RATIO {
            let mut rounds = Vec::new();
            for _ in 0..3 {
                let full = cost(1)?;
                let tenth = cost(10)?;
                rounds.push(Round { full, tenth });
            }
            rounds.sort_by(|a, b| a.ratio().total_cmp(&b.ratio()));
            round = rounds[1];
        }
        self.stats.compared += 1;
        self.stats.ratio.record(round.ratio(), case);
        if round.ratio() > MAX_RATIO {
            let Round { full, tenth } = round;
            return Err(Fault::Superlinear { full, tenth });
        }
        Ok(())
    }
}

/// The CPU time of a case at two sizes.
#[derive(Clone, Copy)]
struct Round {
    full: Duration,
    tenth: Duration,
}

impl Round {
    fn ratio(self) -> f64 {
        self.full.div_duration_f64(self.tenth)
    }
}
