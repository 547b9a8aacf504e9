//! The sysctls that pods may set: the safe ones, and those of `allowedUnsafeSysctls`.

use api::sysctls::SAFE;
use k8s_openapi::api::core::v1::Pod;

use crate::base::pod::PodExt;
use crate::base::worker_state::Failure;

/// The sysctls of an IPC namespace begin with one of these.
const IPC: [&str; 4] = ["kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue."];

/// The allowed unsafe sysctls: names, and prefixes that end in `*`.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub(crate) struct Allowlist(Vec<String>);

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{0:?} is neither a sysctl's name nor a prefix that ends in *")]
    Malformed(String),
    #[error("{0:?} is not namespaced, so a pod would change it for the whole node")]
    NotNamespaced(String),
}

/// Converts a sysctl name with slashes to the dotted form that CRI requires.
pub(crate) fn dotted(name: &str) -> String {
    match name.find(['.', '/']) {
        Some(at) if name[at..].starts_with('/') => name
            .chars()
            .map(|letter| match letter {
                '/' => '.',
                '.' => '/',
                other => other,
            })
            .collect(),
        _ => name.to_owned(),
    }
}

impl Allowlist {
    pub(crate) fn new(patterns: &[String]) -> Result<Self, Error> {
        let check = |pattern: &String| {
            let pattern = dotted(pattern);
            let stem = pattern.strip_suffix('*').unwrap_or(&pattern);
            if !stem
                .chars()
                .all(|it| matches!(it, 'a'..='z' | '0'..='9' | '-' | '_' | '.' | '/'))
            {
                return Err(Error::Malformed(pattern));
            }
            match namespace(stem) {
                Some(_) => Ok(pattern),
                None => Err(Error::NotNamespaced(pattern)),
            }
        };
        let patterns = patterns.iter().filter(|it| !it.is_empty());
        patterns.map(check).collect::<Result<_, _>>().map(Self)
    }

    /// Rejects a pod with a sysctl that is not allowed, or whose namespace it shares with the host.
    pub(crate) fn admit(&self, pod: &Pod) -> Result<(), Failure> {
        let context = pod.spec().security_context.as_ref();
        for sysctl in context
            .and_then(|it| it.sysctls.as_deref())
            .unwrap_or_default()
        {
            let name = dotted(&sysctl.name);
            let cause = match namespace(&name) {
                _ if !self.allows(&name) => "not allowlisted",
                Some(Namespace::Network) if pod.is_host_network() => {
                    "not allowed with host net enabled"
                }
                Some(Namespace::Ipc) if pod.spec().host_ipc == Some(true) => {
                    "not allowed with host ipc enabled"
                }
                _ => continue,
            };
            return Err(Failure::new(
                "SysctlForbidden",
                format!("forbidden sysctl: {name:?} {cause}"),
            ));
        }
        Ok(())
    }

    fn allows(&self, name: &str) -> bool {
        let matches = |pattern: &String| match pattern.strip_suffix('*') {
            Some(prefix) => name.starts_with(prefix),
            None => name == pattern,
        };
        SAFE.contains(&name) || self.0.iter().any(matches)
    }
}

enum Namespace {
    Network,
    Ipc,
}

fn namespace(name: &str) -> Option<Namespace> {
    if name.starts_with("net.") {
        return Some(Namespace::Network);
    }
    IPC.iter()
        .any(|prefix| name.starts_with(prefix))
        .then_some(Namespace::Ipc)
}

#[test]
fn only_listed_sysctls_of_the_pods_own_namespaces_pass() {
    let list = Allowlist::new(&["net/core/*".to_owned(), "kernel.sem".to_owned()]).unwrap();
    for (name, shared, is_admitted) in [
        ("net.core.somaxconn", "hostIPC", true),
        ("net.core.somaxconn", "hostNetwork", false),
        ("net.ipv4.ip_forward", "hostPID", false),
        ("net.ipv4.tcp_notsent_lowat", "hostPID", true),
        ("kernel/sem", "hostNetwork", true),
        ("kernel.sem", "hostIPC", false),
        ("kernel.sem_next_id", "hostPID", false),
    ] {
        let context = serde_json::json!({"sysctls": [{"name": name, "value": "1"}]});
        let spec = serde_json::json!({"containers": [], shared: true, "securityContext": context});
        assert_eq!(
            list.admit(&crate::base::pod::with_spec(spec)).is_ok(),
            is_admitted,
            "{name} {shared}"
        );
    }
    assert!(Allowlist::new(&["net.*.a".to_owned()]).is_err());
}
