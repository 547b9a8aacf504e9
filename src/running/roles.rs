//! The role table of the multi-call binary: maps a program name such as `etcd` or `kubelet` to its entry point.

use std::ffi::{OsStr, OsString};
use std::process::ExitCode;

/// The list of roles in `pintle --help`.
pub(crate) const HELP: &str =
    "Roles (`pintle ROLE [FLAGS]`), with the flags of the programs that they replace:
  etcd, etcdctl, etcdutl, kube-apiserver, kube-controller-manager,
  kube-scheduler, kubelet, kube-proxy";

/// A program name and its entry point.
pub(crate) struct Role {
    name: &'static str,
    run: fn(Vec<OsString>) -> ExitCode,
    has_allocator_thread: bool,
}

const fn role(name: &'static str, run: fn(Vec<OsString>) -> ExitCode) -> Role {
    Role {
        name,
        run,
        has_allocator_thread: true,
    }
}

/// Pods have a process each, which has little memory to give back. A daemon must be confined before it has a thread.
pub(crate) const fn without_thread(name: &'static str, run: fn(Vec<OsString>) -> ExitCode) -> Role {
    Role {
        name,
        run,
        has_allocator_thread: false,
    }
}

/// The roles that replace an etcd or Kubernetes program.
pub(crate) const ALL: [Role; 8] = [
    role("etcd", etcd),
    role("etcdctl", etcdctl),
    role("etcdutl", etcdutl),
    role("kube-apiserver", apiserver::run::run),
    role("kube-controller-manager", controllers::run::run),
    role("kube-scheduler", scheduler::run::run),
    role("kubelet", kubelet::run::run),
    role("kube-proxy", proxy::run::run),
];

/// Pintle-specific roles. `pintle install` creates no symlinks for them.
const OWN: [Role; 2] = [
    role("runtime", runtime::run::run),
    role("hollow-nodes", hollow::run::run),
];

/// The roles that only Pintle starts: for each pod and container, and in the test pod of `doctor`.
const INTERNAL: [Role; 2] = [
    without_thread(runtime::shim::ROLE, runtime::shim::run),
    role(crate::host::probe::ROLE, crate::host::probe::run),
];

/// The role of that name.
pub(crate) fn find(name: &OsStr) -> Option<&'static Role> {
    let mut all = ALL.iter().chain(&OWN).chain(&INTERNAL);
    all.find(|role| name == role.name)
}

/// The names of the roles that users run.
pub(crate) fn public_names() -> impl Iterator<Item = &'static str> {
    ALL.iter().chain(&OWN).map(Role::name)
}

impl Role {
    pub(crate) fn name(&self) -> &'static str {
        self.name
    }

    /// Runs the role; the first argument is the program name.
    pub(crate) fn run(&self, arguments: Vec<OsString>) -> ExitCode {
        if self.has_allocator_thread {
            allocator::start_background_thread();
        }
        (self.run)(arguments)
    }
}

fn etcd(arguments: Vec<OsString>) -> ExitCode {
    let text = |text: OsString| text.to_string_lossy().into_owned();
    let arguments: Vec<String> = arguments.into_iter().map(text).collect();
    let environment: Vec<(String, String)> = std::env::vars_os()
        .map(|(name, value)| (text(name), text(value)))
        .collect();
    etcdcmd::etcd(&arguments, &environment)
}

fn etcdctl(arguments: Vec<OsString>) -> ExitCode {
    let arguments = arguments.into_iter().skip(1);
    ExitCode::from(etcdctl::run_program(arguments))
}

fn etcdutl(arguments: Vec<OsString>) -> ExitCode {
    let arguments = arguments.into_iter().skip(1);
    let (mut out, mut err) = (std::io::stdout(), std::io::stderr());
    ExitCode::from(etcdctl::utl::run(arguments, &mut out, &mut err))
}
