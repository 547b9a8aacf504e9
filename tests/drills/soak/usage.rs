//! Samples of what Pintle uses. Each process and directory has its own gauges, so that a leak names its place.

use harness::growth::Floors;
use harness::machines::Machine;
use harness::netns;

use super::say;

/// Sizes are in KiB.
const MIB: u64 = 1024;

pub(super) struct Usage {
    gauges: Vec<Gauge>,
}

struct Gauge {
    name: String,
    /// Prints the value. Files and processes may vanish while it runs.
    script: String,
    tolerance: Tolerance,
    /// The samples after the warm-up.
    periods: Vec<Vec<u64>>,
}

/// The rise from one quarter to the next that is not growth. A quarter has three kills and three backups, so counts
/// tolerate less than three.
#[derive(Clone, Copy)]
enum Tolerance {
    Count(u64),
    Size(u64),
}

impl Usage {
    pub(super) fn new(machines: &[&Machine]) -> Self {
        let mut usage = Self { gauges: Vec::new() };
        for machine in machines {
            usage.add_machine(machine);
        }
        // All machines share the test's PID namespace, and a server's kill spares its shims.
        usage.add_processes("all/shims", "pgrep -f '^/proc/self/exe pintle-shim'");
        usage.add_count("all/processes", "ps -e -o pid=", 2);
        usage
    }

    /// Samples before the first period are only printed.
    pub(super) fn begin_period(&mut self) {
        for gauge in &mut self.gauges {
            gauge.periods.push(Vec::new());
        }
    }

    pub(super) fn sample(&mut self) {
        let mut fields = Vec::new();
        for gauge in &mut self.gauges {
            let printed = netns::script(&gauge.script).unwrap();
            let value: u64 = printed.trim().parse().unwrap_or(0);
            assert!(
                value > 0,
                "{} measures nothing: {}",
                gauge.name,
                gauge.script
            );
            fields.push(format!("{}={value}", gauge.name));
            if let Some(period) = gauge.periods.last_mut() {
                period.push(value);
            }
        }
        say(&format!("sample {}", fields.join(" ")));
    }

    /// Prints the verdicts, and returns the gauges that grow. Caches do not fill in a shortened run, so its sizes may.
    pub(super) fn report(&self, is_full_length: bool) -> Vec<String> {
        let mut growing = Vec::new();
        for gauge in &self.gauges {
            let floors = Floors::of(&gauge.periods).expect("every quarter has samples");
            let (Tolerance::Count(rise) | Tolerance::Size(rise)) = gauge.tolerance;
            let verdict = if !floors.is_growing(rise) {
                "levels off"
            } else if is_full_length || matches!(gauge.tolerance, Tolerance::Count(_)) {
                growing.push(gauge.name.clone());
                "GROWS"
            } else {
                "grows, which a shortened run allows"
            };
            say(&format!(
                "{} {verdict}: {floors:?}, tolerance {rise}",
                gauge.name
            ));
        }
        growing
    }

    fn add_machine(&mut self, machine: &Machine) {
        let name = |part: &str| format!("{}/{part}", machine.name);
        let id = machine.node_id();
        let data = machine.data_dir().display().to_string();
        self.add_processes(&name("pintle"), &format!("cat {data}/pintle.lock"));
        self.add_processes(&name("dns"), &find_daemon(machine, "dns"));
        let mounts = format!("grep -F -e {data}/ -e {id} /proc/self/mountinfo");
        self.add_count(&name("mounts"), &mounts, 0);
        let cgroups =
            format!("find /sys/fs/cgroup/pintle-{id} /sys/fs/cgroup/*/pintle-{id} -type d");
        self.add_count(&name("cgroups"), &cgroups, 2);

        // The database grows by design. Its volume is also mounted in its pod's directory.
        let others =
            format!("--exclude={data}/store --exclude={data}/volumes --exclude='*~local-volume'");
        let files = format!("{others} {data} /run/pintle/{id}");
        self.add_disk(&name("files"), &files, MIB / 4);
        if machine.data_dir().join("store/member").exists() {
            self.add_processes(&name("gateway"), &find_daemon(machine, "gateway"));
            let wal = format!("{data}/store/member/wal");
            // It grows by segments of twice this size.
            self.add_disk(&name("wal"), &wal, 32 * MIB);
            let checkpoint = format!("--exclude={wal} {data}/store");
            self.add_disk(&name("checkpoint"), &checkpoint, 8 * MIB);
        }
    }

    /// Adds the memory and descriptors of the processes whose IDs `find` prints. Pages of files are the kernel's cache.
    fn add_processes(&mut self, name: &str, find: &str) {
        let each = |command: &str| format!("for pid in $({find}); do {command} || true; done");
        let sum = "awk '/^(RssAnon|RssShmem|VmSwap):/ { sum += $2 } END { print sum }'";
        let memory = format!("{} | {sum}", each("cat /proc/$pid/status"));
        self.add(
            format!("{name}/memory-kib"),
            memory,
            Tolerance::Size(2 * MIB),
        );
        self.add_count(&format!("{name}/descriptors"), &each("ls /proc/$pid/fd"), 2);
    }

    /// Adds the number of lines that `list` prints.
    fn add_count(&mut self, name: &str, list: &str, tolerance: u64) {
        self.add(
            name.to_owned(),
            format!("{list} | wc -l"),
            Tolerance::Count(tolerance),
        );
    }

    /// Adds the total that du prints for these arguments.
    fn add_disk(&mut self, name: &str, arguments: &str, tolerance: u64) {
        let script = format!("du -cksx {arguments} | tail -n 1 | cut -f 1");
        self.add(
            format!("{name}/disk-kib"),
            script,
            Tolerance::Size(tolerance),
        );
    }

    fn add(&mut self, name: String, script: String, tolerance: Tolerance) {
        self.gauges.push(Gauge {
            name,
            script,
            tolerance,
            periods: Vec::new(),
        });
    }
}

/// A text that changes if a machine's process or one of its daemons restarts, which would hide a leak.
pub(super) fn lasting_processes(machine: &Machine) -> String {
    let pids = netns::script(&find_daemon(machine, "(dns|gateway)")).unwrap();
    let starts = machine.times_ready();
    format!("{}: {starts} starts, daemons {pids:?}", machine.name)
}

/// A command that prints the PIDs of the daemons that match a pattern.
fn find_daemon(machine: &Machine, daemon: &str) -> String {
    let id = machine.node_id();
    format!("pgrep -f '^pintle pintle-daemon {daemon} {id}'")
}
