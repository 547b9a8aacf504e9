//! `pintle up` under a memory cap, with an editor's namespace and an unrelated Deployment in another.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use base64::Engine;
use harness::machines::{IMAGE, Machine, Network};
use harness::{DEADLINE, eventually};
use serde_json::json;

use crate::api::Api;
use crate::cgroup::Cgroup;
use crate::clients::Client;
use crate::trial::Fault;

/// The editor's namespace.
pub(crate) const NAMESPACE: &str = "inflated";
/// The timeout of kubeadm's liveness probe of an API server.
const LIVEZ_LIMIT: Duration = Duration::from_secs(15);
const BYSTANDER: &str = "/apis/apps/v1/namespaces/default/deployments/bystander";

/// What an administrator sets up for a tenant. Pod Security keeps its pods from the host's files, and the quota
/// limits the number of objects. The samples refer to the DeviceClass and the template.
const TENANT: &str = "
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: inflated, labels: {pod-security.kubernetes.io/enforce: baseline}}}
- apiVersion: v1
  kind: ResourceQuota
  metadata: {name: objects, namespace: inflated}
  spec: {hard: {count/pods: 5, persistentvolumeclaims: 5, count/resourceclaims.resource.k8s.io: 5}}
- {apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: a}, spec: {extendedResourceName: example.com/r0}}
- apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  metadata: {name: a}
  spec: {driver: example.com, allNodes: true, pool: {name: a, generation: 1, resourceSliceCount: 1}, devices: [{name: a}, {name: b}]}
- apiVersion: resource.k8s.io/v1
  kind: ResourceClaimTemplate
  metadata: {name: a, namespace: inflated}
  spec: {spec: {devices: {requests: [{name: r, exactly: {deviceClassName: a}}]}}}
";

pub(crate) struct Node {
    pub(crate) admin: Api,
    pub(crate) editor: Api,
    pub(crate) clients: [Client; 2],
    prober: Prober,
    pid: String,
    rollouts: u64,
    pub(crate) machine: Machine,
    /// Dropped after the machine's processes have ended.
    pub(crate) cgroup: Cgroup,
}

impl Node {
    pub(crate) fn start(network: &Network) -> Self {
        let cgroup = Cgroup::new();
        let mut machine = network.machine("a", 0);
        let pintle = std::mem::replace(&mut machine.program, "sh".into());
        let script = format!("echo $$ >pid && {} && exec \"$@\"", cgroup.enter());
        let limit = "--kubelet-arg=pod-max-pids=500";
        machine.spawn(&["-c", &script, "sh", pintle.to_str().unwrap(), "up", limit]);
        machine.program = pintle;
        machine.wait_until_ready();
        machine.import_image();
        machine.apply(TENANT);
        machine.kubectl(&format!(
            "create deployment bystander --image={IMAGE} -- sleep 1000000"
        ));
        let grace = r#"{"spec":{"template":{"spec":{"terminationGracePeriodSeconds":0}}}}"#;
        machine.kubectl(&format!("patch deployment bystander -p {grace}"));
        machine.kubectl("create clusterrolebinding tester --clusterrole=cluster-admin --serviceaccount=default:tester");
        machine.kubectl(&format!("create -n {NAMESPACE} rolebinding editor --clusterrole=edit --serviceaccount=default:editor"));
        let ca = machine.kubectl(
            "config view --flatten -o jsonpath={.clusters[0].cluster.certificate-authority-data}",
        );
        let ca = base64::prelude::BASE64_STANDARD.decode(ca).unwrap();
        let [admin, editor] = ["tester", "editor"].map(|name| {
            machine.kubectl(&format!("create serviceaccount {name}"));
            machine.kubectl(&format!("create token {name} --duration=48h"))
        });
        let api = |token: &str, limit| Api::new(&machine.url(), &ca, token.trim(), limit);
        machine.await_kubectl(
            &format!(
                "auth can-i -n {NAMESPACE} create pods --as=system:serviceaccount:default:editor"
            ),
            "yes",
        );
        machine.await_kubectl(
            &format!("get -n {NAMESPACE} quota objects -o jsonpath={{.status.used.count/pods}}"),
            "0",
        );
        let mut node = Self {
            admin: api(&admin, DEADLINE),
            editor: api(&editor, DEADLINE),
            clients: Client::both(&machine),
            prober: Prober::start(api(&admin, LIVEZ_LIMIT)),
            pid: fs::read_to_string(machine.directory().join("pid")).unwrap(),
            rollouts: 0,
            machine,
            cgroup,
        };
        node.roll_out().unwrap();
        node
    }

    /// Replaces the pod of the unrelated Deployment, and runs a command in the new one.
    pub(crate) fn roll_out(&mut self) -> Result<(), Fault> {
        self.rollouts += 1;
        let labels = json!({"rollout": self.rollouts.to_string()});
        let patch = json!({"spec": {"template": {"metadata": {"labels": labels}}}});
        let generation =
            self.admin.merge(BYSTANDER, &patch)?.json()["metadata"]["generation"].take();
        let is_rolled_out = || {
            let status = self
                .admin
                .get(BYSTANDER)
                .map(|it| it.json()["status"].take());
            let counts = ["replicas", "updatedReplicas", "availableReplicas"];
            status.is_ok_and(|it| {
                it["observedGeneration"] == generation && counts.iter().all(|count| it[count] == 1)
            }) && self
                .machine
                .try_kubectl("exec deployment/bystander -- true")
                .is_ok()
        };
        eventually(DEADLINE, is_rolled_out)
            .then_some(())
            .ok_or(Fault::Bystander)
    }

    /// Waits until the server is nearly idle, or has worked for `limit`.
    pub(crate) fn settle(&self, limit: Duration) {
        const WINDOW: Duration = Duration::from_millis(40);
        let start = Instant::now();
        while start.elapsed() < limit {
            let before = self.cgroup.cpu_time();
            thread::sleep(WINDOW);
            if self.cgroup.cpu_time() - before < WINDOW / 10 {
                return;
            }
        }
    }

    /// The server's peak resident memory in MiB since the last call, unless it has died.
    pub(crate) fn take_peak(&self) -> Option<u64> {
        take_peak(self.pid.trim())
    }

    /// The slowest response of `/livez` since the last call.
    pub(crate) fn take_livez(&self) -> Result<Duration, Fault> {
        match self.prober.slowest.swap(0, Relaxed) {
            u64::MAX => Err(Fault::Livez),
            milliseconds => Ok(Duration::from_millis(milliseconds)),
        }
    }

    /// Fails if the server has contained a panic.
    pub(crate) fn check_panics(&self) -> Result<(), Fault> {
        let log = self.machine.log();
        let panic = log.lines().find(|line| line.contains("panic: "));
        panic.map_or(Ok(()), |line| {
            Err(Fault::Panic(line.chars().take(400).collect()))
        })
    }
}

pub(crate) fn take_peak(pid: &str) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find_map(|it| it.strip_prefix("VmHWM:"))?;
    fs::write(format!("/proc/{pid}/clear_refs"), "5").ok()?;
    Some(line.trim_end_matches("kB").trim().parse::<u64>().unwrap() >> 10)
}

/// Requests `/livez` four times a second.
struct Prober {
    /// In milliseconds; the maximum for a failure.
    slowest: Arc<AtomicU64>,
    is_over: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Prober {
    fn start(api: Api) -> Self {
        let (slowest, is_over) = (Arc::<AtomicU64>::default(), Arc::<AtomicBool>::default());
        let shared = (slowest.clone(), is_over.clone());
        let thread = thread::spawn(move || {
            while !shared.1.load(Relaxed) {
                let start = Instant::now();
                let took = match api.get("/livez") {
                    Ok(response) if response.code == 200 => start.elapsed().as_millis() as u64,
                    _ => u64::MAX,
                };
                shared.0.fetch_max(took, Relaxed);
                thread::sleep(Duration::from_millis(250));
            }
        });
        Self {
            slowest,
            is_over,
            thread: Some(thread),
        }
    }
}

impl Drop for Prober {
    fn drop(&mut self) {
        self.is_over.store(true, Relaxed);
        self.thread.take().unwrap().join().unwrap();
    }
}
