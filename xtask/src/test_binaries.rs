//! The selection of Pintle's programs and tests that every test build shares.

/// The programs that tests start.
const PROGRAMS: [&str; 6] = [
    "pintle",
    "etcd",
    "etcdctl",
    "etcdutl",
    "kubelet",
    "pintle-runtime",
];

/// Cargo's arguments for the programs that tests start. Every build selects the whole workspace: another selection
/// resolves other features, and would compile the dependencies again.
pub(crate) fn programs() -> impl Iterator<Item = &'static str> {
    let programs = PROGRAMS.into_iter().flat_map(|name| ["--bin", name]);
    ["build", "--workspace"].into_iter().chain(programs)
}

/// Cargo's arguments for the gate's tests, as two selections, since `--tests` makes cargo ignore `--test`. The named
/// ones have `test = false`, so that a plain `cargo test` needs no root.
pub(crate) fn tests() -> [Vec<&'static str>; 2] {
    let suites = [
        "apps",
        "compat",
        "crash",
        "replication",
        "etcdctl",
        "kube",
        "node",
        "operate",
        "store",
    ];
    let named = suites.into_iter().flat_map(|name| ["--test", name]);
    [vec!["--tests"], named.collect()]
}
