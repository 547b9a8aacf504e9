//! What a merge and a purge do to the user's kubeconfig, as kubectl sees it.

use std::fs;
use std::path::Path;
use std::process::Command;

use harness::machines::result;
use harness::{DEADLINE, output};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, SeedableRng as _};
use serde_json::{Value, json};

/// Joined at random, these look like numbers, booleans, times and YAML's own syntax. `¦` separates them.
const PIECES: &str = "0¦1¦7¦9¦2024¦_¦_01¦.¦-¦+¦e¦E3¦0x¦0o¦0b¦:¦:30¦y¦N¦no¦On¦TRUE¦null¦~¦.inf¦.NaN¦2024-01-02¦<<¦=¦ ¦#¦'¦\"¦\\¦\n¦\t¦*¦&¦!¦|¦>¦%¦@¦,¦[¦{¦?¦é¦---¦\
    a line of words that is long enough to be folded by a writer that keeps to eighty columns";
/// Unquoted values and anchors, as people write them.
const BY_HAND: &str = "\u{feff}# mine\r
clusters:\r
- name: office\r
  cluster: &office {server: 'https://office.example', insecure-skip-tls-verify: yes}\r
- name: 2024-01-02\r
  cluster:\r
    <<: *office\r
    server: https://branch.example\r
    extensions: [{name: bare, extension: {values: [off, 017, 1_000, 0x1f, 1e3, 1:30, ~], on: n}}]\r
";

/// A home directory with a kubeconfig and the data directory of a stopped server.
struct Home(tempfile::TempDir);

impl Home {
    fn new() -> Self {
        let home = Self(tempfile::tempdir().unwrap());
        let log = home.0.path().join("log");
        let mut up = home.command(
            &harness::binary("pintle").unwrap(),
            "up --no-node --disable=gateway-api --bind-address=127.0.0.1",
        );
        for flag in ["api", "store", "peer"] {
            up.arg(format!("--{flag}-port={}", harness::free_port().unwrap()));
        }
        let file = fs::File::create(&log).unwrap();
        let mut up = up
            .stdout(file.try_clone().unwrap())
            .stderr(file)
            .spawn()
            .unwrap();
        let printed = || fs::read_to_string(&log).unwrap();
        let is_ready = harness::eventually(DEADLINE, || printed().contains("is ready at"));
        up.kill().unwrap();
        up.wait().unwrap();
        assert!(is_ready, "{}", printed());
        home
    }

    fn command(&self, program: &Path, arguments: &str) -> Command {
        let mut command = Command::new(program);
        command
            .args(arguments.split(' '))
            .current_dir(self.0.path());
        command
            .env_clear()
            .env("HOME", self.0.path())
            .env("KUBECONFIG", "config");
        command
    }

    fn run(&self, program: &Path, arguments: &str) -> String {
        result(output(&mut self.command(program, arguments), DEADLINE).unwrap()).unwrap()
    }

    fn pintle(&self, arguments: &str) -> String {
        self.run(&harness::binary("pintle").unwrap(), arguments)
    }

    /// The clusters, contexts and users that kubectl reads.
    fn entries(&self) -> Vec<Value> {
        let view = self.run(
            &harness::peers::kubectl().unwrap(),
            "config view --raw -o json",
        );
        let view: Value = serde_json::from_str(&view).unwrap();
        let lists = ["clusters", "contexts", "users"].map(|list| view[list].as_array());
        lists.into_iter().flatten().flatten().cloned().collect()
    }
}

fn random_text(random: &mut StdRng) -> String {
    let pieces: Vec<&str> = PIECES.split('¦').collect();
    let count = random.random_range(1..=3);
    (0..count)
        .map(|_| *pieces.choose(random).unwrap())
        .collect()
}

fn random_kubeconfig(seed: u64) -> String {
    let mut random = StdRng::seed_from_u64(seed);
    let mut text = || random_text(&mut random);
    let contexts = (0..400).map(|number| {
        let extensions = json!([{"name": "tool", "extension": {text(): [text()]}}]);
        let context = json!({"cluster": text(), "user": text(), "namespace": text(), "extensions": extensions});
        json!({"name": format!("2024_{number}"), "context": context})
    });
    format!("{BY_HAND}contexts: {}\n", contexts.collect::<Value>())
}

#[test]
fn a_kubeconfig_means_the_same_after_a_merge_and_after_a_purge() {
    let home = Home::new();
    let seeds = std::env::var("PINTLE_KUBECONFIG_SEEDS").map_or(1, |it| it.parse().unwrap());
    let mut before = Vec::new();
    for seed in 1..=seeds {
        let original = random_kubeconfig(seed);
        fs::write(home.0.path().join("config"), &original).unwrap();
        before = home.entries();
        home.pintle("kubeconfig --merge --context 1_0");
        let after = home.entries();
        assert_eq!(after.len(), before.len() + 3, "seed {seed}");
        let others = after
            .iter()
            .filter(|it| it["name"] != "1_0" && it["name"] != "pintle-1_0");
        for (found, expected) in others.zip(&before) {
            assert_eq!(found, expected, "seed {seed}");
        }
        let backup = fs::read_to_string(home.0.path().join("config.pintle-backup"));
        assert_eq!(backup.unwrap(), original);
    }
    let printed = home.pintle("down --purge");
    assert!(
        printed.contains("removed the kubectl context 1_0"),
        "{printed}"
    );
    assert_eq!(home.entries(), before);
}
