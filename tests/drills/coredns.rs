//! The cluster's DNS answers as CoreDNS does, when both read the same generated Services.

mod questions;

use std::collections::BTreeMap;
use std::fs;

use harness::machines::{Machine, Network};
use harness::{DEADLINE, Process, succeed, wait_until};
use rand::SeedableRng as _;
use rand::rngs::StdRng;

use self::questions::World;

const QUESTIONS: usize = 10_000;
const OURS: &str = "@10.96.0.10";
const THEIRS: &str = "@127.0.0.1 -p 5353";
/// The plugin as kubeadm configures it.
const COREFILE: &str = ".:5353 {
  bind 127.0.0.1
  kubernetes cluster.local in-addr.arpa ip6.arpa {
    kubeconfig pintle-data/admin.kubeconfig
    pods insecure
    ttl 30
  }
}
";

#[derive(Debug, Default, PartialEq)]
struct Answer {
    status: String,
    /// Sorted, each with its section.
    records: Vec<String>,
}

#[test]
fn generated_questions_get_the_answers_of_coredns() {
    let Some(network) = Network::isolated() else {
        return;
    };
    let mut machine = network.machine("a", 0);
    machine.start(&["up", "--disable=gateway-api"]);
    let mut rng = StdRng::seed_from_u64(1);
    let world = World::generate(&mut rng);
    machine.apply(&world.manifest());
    fs::write(machine.directory().join("Corefile"), COREFILE).unwrap();
    let log = machine.directory().join("coredns.log");
    let _coredns = Process::start(&mut machine.command("coredns"), log);
    for server in [OURS, THEIRS] {
        let last = format!("dig +short {server} {} || true", questions::LAST);
        let mut dig = machine.command("sh");
        dig.args(["-c", &last]);
        wait_until(|| succeed(&mut dig, DEADLINE).starts_with("10."));
    }

    let questions = world.questions(&mut rng, QUESTIONS);
    let [ours, theirs] = [OURS, THEIRS].map(|server| ask(&machine, server, &questions));
    let answered = theirs.iter().filter(|it| !it.records.is_empty()).count();
    assert!(answered > QUESTIONS / 10, "only {answered} have records");
    let mut differences: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for ((question, ours), theirs) in questions.iter().zip(ours).zip(theirs) {
        if ours != theirs && !is_deliberate(question, &ours, &theirs) {
            let kind = format!("{}: {} for {}", question.shape, ours.status, theirs.status);
            let example = format!("{question}\n  ours {ours:?}\n  theirs {theirs:?}");
            differences.entry(kind).or_default().push(example);
        }
    }
    for (kind, examples) in &differences {
        println!("{} times {kind}", examples.len());
        examples.iter().take(2).for_each(|it| println!("{it:.900}"));
    }
    assert!(differences.is_empty());
}

/// docs/reference/differences.md lists these.
fn is_deliberate(question: &questions::Question, ours: &Answer, theirs: &Answer) -> bool {
    let is_empty = ours.records.is_empty();
    let has_no_records = is_empty && theirs.records.is_empty();
    match (question.shape, question.kind) {
        _ if question.is_of_alias && (question.shape != "service" || question.kind != "A") => true,
        ("service", _) if question.is_of_alias => {
            ours.status == "NXDOMAIN" && theirs.records.is_empty()
        }
        ("other", _) if question.name.to_lowercase().starts_with("dns-version.") => true,
        (_, "TXT") if ours.status == "NXDOMAIN" => has_no_records,
        ("protocol", _) => has_no_records && ours.status == "NOERROR",
        ("pod", "SRV") => is_empty,
        // Neither can reach a resolver outside.
        ("reverse", _) => has_no_records,
        _ => false,
    }
}

fn ask(machine: &Machine, server: &str, questions: &[questions::Question]) -> Vec<Answer> {
    let batch: String = questions.iter().map(|it| format!("{it}\n")).collect();
    fs::write(machine.directory().join("questions"), batch).unwrap();
    let options = "+noall +comments +answer +additional -f questions";
    let mut dig = machine.command("dig");
    dig.args(server.split(' ')).args(options.split(' '));
    let printed = succeed(&mut dig, 10 * DEADLINE);
    let answers = Vec::from_iter(printed.split("status: ").skip(1).map(parse));
    assert_eq!(answers.len(), questions.len());
    answers
}

/// What dig prints from a response's status on. Names are compared without their case.
fn parse(printed: &str) -> Answer {
    let (status, rest) = printed.split_once(',').unwrap();
    let (mut section, mut records) = ("", Vec::new());
    for line in rest.lines().skip(1).filter(|line| !line.is_empty()) {
        if let Some(name) = line.strip_suffix(" SECTION:") {
            section = name.trim_start_matches(";; ");
        } else if !line.starts_with(';') {
            let fields = Vec::from_iter(line.split_whitespace()).join(" ");
            records.push(format!("{section} {}", fields.to_lowercase()));
        }
    }
    records.sort();
    Answer {
        status: status.to_owned(),
        records,
    }
}
