//! Runs tests with cargo-nextest. `.config/nextest.toml` has their groups and timeouts.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;
use serde_json::Value;

use super::times;
use crate::partition::Partition;
use crate::{cargo, conda, needs, peers, run_quietly, run_visibly, test_binaries};

const VERSION: &str = "0.9.132";
/// With these two files a run does not call cargo, whose lock the linters hold.
const BINARIES: &str = "target/gate/binaries.json";
const METADATA: &str = "target/gate/metadata.json";

/// Tests with several store members, whose elections and leases suffer if the CPU is busy.
const ELECTIONS: &str = "
  binary_id(pintle::replication) | binary_id(interop::failover) | binary_id(failover::table)
  | (binary_id(pintle::etcdctl) & test(/^(cluster|failover)::/))
  | (binary_id(pintle::kube) & test(/^kills::a_store_that_loses/))
  | (binary_id(pintle::operate) & test(/^(chaos|servers)::/))
";

/// Expensive tests of what seldom changes, or of what a cheaper test also covers. `cargo xtask qualify` runs them.
const LONG: &str = "
  binary_id(api::patches) | binary_id(failover::table) | binary_id(interop::failover) | binary_id(kubelet::containers)
  | binary_id(scheduler::whole) | binary_id(sim::planted) | binary_id(xtask::qualify)
  | (binary_id(apiserver) & test(/^cache::bucket::tests::a_cursor_before/))
  | (binary_id(apiserver::server) & test(/^((contention|fan_out|lagging_cache)::|cache::a_restart_reads)/))
  | (binary_id(controllers::workloads) & test(/^(roles::|workloads_are)/))
  | (binary_id(gateway) & test(/^proxy::tests::ingress::judge::each_planted/))
  | (binary_id(kubelet::whole) & test(/^((csi|devices|eviction)::|lifecycle::.*timed_out)/))
  | (binary_id(sim::seeds) & test(/^a_seed_replays/))
  | (binary_id(store) & test(/^(bolt::.*::(written_data|damage_is_an)|mvcc::packed::tests::a_large)/))
  | (binary_id(store) & test(/(::interrupted_transfers|::a_snapshot_completes_during|::no_bit_flip)/))
  | (binary_id(xtask::bin/xtask) & test(/^package::.*::(both_packages|the_deb_excludes|the_tarballs)/))
  | (binary_id(pintle::compat) & test(/^(auth::(administration|both)|certificates::|limit_cases|oversized_cases|v2::(random|users))/))
  | (binary_id(pintle::crash) & test(/^(faults::(other_etcd|signals|slow_watch)::|images::a_flipped)/))
  | (binary_id(pintle::replication) & test(/^(chaos|degraded|migration|mixin|point_in_time|rejoin|v2)::/))
  | (binary_id(pintle::replication) & test(/^(auth::every|corrupt::the_|damage::random|membership::etcdctl|proxy::watches|secure::client)/))
  | (binary_id(pintle::replication) & test(/^(regress::issue(13766|15220|15271|17529|20221)|rolling::(no_request|upgrade::members_of_this))/))
  | (binary_id(pintle::etcdctl) & test(/^((failover|v2|v2_cluster)::|users_and_roles|etcdctl_(downgrades|manages_users|works_with))/))
  | (binary_id(pintle::kube) & test(/^(down|endpoints|envtest|fuzz|go|kubelet|nesting|python|races|resume|versions)::/))
  | (binary_id(pintle::kube) & test(/^(hostile::(bombs|frames|lists|slow|watches)::|kills::a_(killed|server_that|store_that))/))
  | (binary_id(pintle::kube) & test(/^(kubectl::the_scripts|lists::unread|writes::(dry_run::no_dry_run|reapply::|unenforced::))/))
  | (binary_id(pintle::node) & test(/^((aslr|daily|feed|leaks|lesson|rejoin|runtime_class|security)::|heal::(killed|pods_of))/))
  | (binary_id(pintle::node) & test(/^host::(a_hung|a_restart_adopts|an_ordinary|charts|down_removes|pods_(use_nfs|work))/))
  | (binary_id(pintle::node) & test(/^host::the_(built|cluster|command|file|server_is_process)/))
  | (binary_id(pintle::operate) & test(/^(boot|chaos|containment|flags|hardening|history|node_load|operator|problems)::/))
  | (binary_id(pintle::operate) & test(/^((cluster::service|removal|roles|upgrade|volume_backups)::|service::pods_outlive)/))
  | (binary_id(pintle::operate) & test(/^addons::(daemons|directories|entry_points|external_ips|load_balancer|monitoring)::/))
  | (binary_id(pintle::operate) & test(/^addons::((network_policy|replaced|volumes)::|ingress::(an_ingress_written|no_request))/))
  | (binary_id(pintle::operate) & test(/^(join::(a_server|machines)|keys::(a_restore_to|a_rotation_shuts|pods_and))/))
  | (binary_id(pintle::operate) & test(/^(servers::three_servers_outlast|snapshots::(a_cluster_is_restored_to|encrypted|scheduled))/))
  | (binary_id(pintle::store) & test(/^snapshot::(etcdutl::|migration::|salvage::seeded_damage)/))
";

/// A part of the tests. Together the four combinations have each test once.
#[derive(Clone, Copy)]
pub(super) struct Selection {
    pub(super) is_long: bool,
    pub(super) has_elections: bool,
}

impl Selection {
    fn arguments(self) -> Vec<String> {
        let set = |is_included, filter: &str| {
            let negation = if is_included { "" } else { "not " };
            format!("({negation}({}))", filter.replace('\n', ""))
        };
        let long = set(self.is_long, LONG);
        let elections = set(self.has_elections, ELECTIONS);
        let mut arguments = vec![format!("--filterset={long} & {elections}")];
        if self.has_elections {
            arguments.push("--test-threads=2".to_owned());
        }
        arguments
    }
}

/// Returns the program, after installing it if necessary. Without micromamba it is compiled, which takes minutes.
pub(super) fn install(workspace: &Path) -> anyhow::Result<PathBuf> {
    let prefix = workspace.join(format!("target/peers/nextest-{VERSION}"));
    let program = prefix.join("bin/cargo-nextest");
    let download = || conda::create(&prefix, &[format!("cargo-nextest={VERSION}")]);
    if program.is_file() || (needs::missing("micromamba").is_none() && download().is_ok()) {
        return Ok(program);
    }
    let mut install = cargo();
    install.args(["install", "--locked", "--debug", "cargo-nextest"]);
    run_visibly(install.args(["--version", VERSION, "--root"]).arg(&prefix))?;
    Ok(program)
}

/// Records the test binaries that have just been built.
pub(super) fn list_binaries(workspace: &Path) -> anyhow::Result<()> {
    let list = |tests: Vec<&str>| -> anyhow::Result<Value> {
        let mut list = nextest(workspace, "list")?;
        list.arg("--workspace").args(tests);
        list.args(["--list-type=binaries-only", "--message-format=json"]);
        serde_json::from_str(&run_quietly(&mut list)?).context("failed to read nextest's list")
    };
    let [usual, named] = test_binaries::tests().map(list);
    let (mut binaries, named) = (usual?, named?);
    for (id, binary) in named["rust-binaries"].as_object().into_iter().flatten() {
        binaries["rust-binaries"][id] = binary.clone();
    }
    // Only a package with an integration test has its programs listed.
    let programs = &named["rust-build-meta"]["non-test-binaries"];
    for (package, programs) in programs.as_object().into_iter().flatten() {
        binaries["rust-build-meta"]["non-test-binaries"][package] = programs.clone();
    }
    let mut metadata = cargo();
    metadata.args(["metadata", "--format-version=1"]);
    let metadata = run_quietly(metadata.current_dir(workspace))?;
    fs::create_dir_all(workspace.join("target/gate")).context("failed to create target/gate")?;
    for (file, printed) in [(BINARIES, binaries.to_string()), (METADATA, metadata)] {
        fs::write(workspace.join(file), printed)
            .with_context(|| format!("failed to write {file}"))?;
    }
    Ok(())
}

/// Runs the selected tests, also after one has failed.
pub(super) fn run(
    workspace: &Path,
    selection: Selection,
    partition: Option<Partition>,
) -> anyhow::Result<()> {
    run_visibly(
        nextest(workspace, "run")?
            .args(selection.arguments())
            .args([
                "--binaries-metadata",
                BINARIES,
                "--cargo-metadata",
                METADATA,
            ])
            .args(partition.map(|part| format!("--partition=slice:{part}")))
            .envs(peers::test_environment(workspace)?)
            .env("PINTLE_TEST_SKIPS", workspace.join(times::SKIPS))
            .env("PINTLE_TIMES", workspace.join(times::TESTS)),
    )
}

/// A command with the environment of [`cargo`], which nextest passes on to it.
fn nextest(workspace: &Path, subcommand: &str) -> anyhow::Result<Command> {
    let mut nextest = Command::new(install(workspace)?);
    for (name, value) in cargo().get_envs() {
        match value {
            Some(value) => nextest.env(name, value),
            None => nextest.env_remove(name),
        };
    }
    nextest.args(["nextest", subcommand]).current_dir(workspace);
    Ok(nextest)
}
