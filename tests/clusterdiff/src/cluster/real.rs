//! The start of a cluster of the real programs.

use std::fs;
use std::path::Path;
use std::time::SystemTime;

use anyhow::Context;
use harness::Containerd;
use serde_json::json;

use super::directory::CGROUP_FILE;
use super::{Cluster, Layout, MANIFESTS, NODE, NODE_DATA, SERVER};
use crate::scenario::Component;

const PROGRAMS: &str = "PINTLE_TEST_KUBERNETES";

/// Features that are off by default in 1.34, and on in 1.37, which Pintle follows.
const GATES: &str = "--feature-gates=ContainerRestartRules=true,EnvFiles=true,HostnameOverride=true
    --feature-gates=DeploymentReplicaSetTerminatingReplicas=true,ClearingNominatedNodeNameAfterBinding=true";

const API_SERVER: &str = "--etcd-servers=http://127.0.0.1:2379 --authorization-mode=Node,RBAC --allow-privileged
    --tls-cert-file=server/pki/apiserver.crt --tls-private-key-file=server/pki/apiserver.key
    --client-ca-file=server/pki/ca.crt --service-cluster-ip-range=10.96.0.0/16
    --service-account-key-file=server/pki/sa.pub --service-account-signing-key-file=server/pki/sa.key
    --service-account-issuer=https://kubernetes.default.svc.cluster.local --kubelet-preferred-address-types=InternalIP
    --kubelet-client-certificate=server/pki/admin.crt --kubelet-client-key=server/pki/admin.key";

/// Without the higher rate, concurrent scenarios would seem settled while their controller is throttled.
const CLIENT: &str = "--kubeconfig=admin.kubeconfig --secure-port=0 --leader-elect=false --kube-api-qps=500 --kube-api-burst=500";

/// Pintle has no TTL controller, since its kubelet watches ConfigMaps and Secrets.
const CONTROLLERS: &str =
    "--root-ca-file=server/pki/ca.crt --service-account-private-key-file=server/pki/sa.key
    --allocate-node-cidrs --cluster-cidr=10.244.0.0/16 --flex-volume-plugin-dir=/run/volume-plugins
    --controllers=*,-ttl";

/// The kubelet sets these for the whole machine unless they have these values, so it is shown files that do.
const SYSCTLS: [(&str, u32); 6] = [
    ("kernel/keys/root_maxbytes", 25_000_000),
    ("kernel/keys/root_maxkeys", 1_000_000),
    ("kernel/panic", 10),
    ("kernel/panic_on_oops", 1),
    ("vm/overcommit_memory", 1),
    ("vm/panic_on_oom", 0),
];

pub(super) async fn start(cluster: &mut Cluster) -> anyhow::Result<()> {
    let programs = std::env::var_os(PROGRAMS)
        .with_context(|| format!("{PROGRAMS} must name the directory of the real programs"))?;
    let programs = std::path::absolute(programs)?;
    write_credentials(cluster)?;
    let etcd = harness::tool("etcd", "install Debian's etcd-server")?;
    cluster
        .spawn(
            Component::Etcd,
            "etcd",
            cluster.command(SERVER, &etcd, "--data-dir=/run/etcd"),
        )
        .await?;
    for (name, arguments) in [
        ("kube-apiserver", API_SERVER),
        (
            "kube-controller-manager",
            &format!("{CLIENT} {CONTROLLERS}"),
        ),
        ("kube-scheduler", CLIENT),
    ] {
        cluster
            .spawn(
                Component::ControlPlane,
                name,
                cluster.command(
                    SERVER,
                    &programs.join(name),
                    &format!("{GATES} {arguments}"),
                ),
            )
            .await?;
    }
    if cluster.layout != Layout::Simulated {
        let containerd = start_containerd(cluster)?;
        start_kubelet(cluster, &programs.join("kubelet"), &containerd.endpoint()).await?;
        cluster.containerd = Some(containerd);
    }
    Ok(())
}

fn write_credentials(cluster: &Cluster) -> anyhow::Result<()> {
    let names = pki::Names {
        node: "node".into(),
        addresses: vec![SERVER.parse()?],
        ..pki::Names::default()
    };
    fs::create_dir_all(&cluster.api.1)?;
    let pki = pki::ensure(&cluster.api.1, &names, SystemTime::now())?;
    let url = format!("https://{SERVER}:6443");
    let kubeconfig = pki::kubeconfig(
        &url,
        &pki.ca.cert_pem,
        &pki.admin.cert_pem,
        &pki.admin.key_pem,
        "admin",
    );
    Ok(fs::write(
        cluster.directory.join("admin.kubeconfig"),
        kubeconfig,
    )?)
}

fn start_containerd(cluster: &Cluster) -> anyhow::Result<Containerd> {
    let directory = cluster.directory.join("disk/containerd");
    // No masquerading: it would run iptables several times for each pod.
    let bridge = json!({"type": "bridge", "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}});
    let network = json!({"cniVersion": "0.4.0", "name": "pods", "plugins": [bridge]});
    fs::create_dir_all(directory.join("net.d"))?;
    fs::write(directory.join("net.d/0.conflist"), network.to_string())?;
    let containerd = Containerd::start(&directory)?;
    for archive in cluster.images()? {
        containerd.import(&archive)?;
    }
    Ok(containerd)
}

async fn start_kubelet(
    cluster: &mut Cluster,
    program: &Path,
    endpoint: &str,
) -> anyhow::Result<()> {
    for (index, (name, value)) in SYSCTLS.iter().enumerate() {
        cluster.script(&format!(
            "echo {value} > /run/sysctl{index}; mount --bind /run/sysctl{index} /proc/sys/{name}"
        ))?;
    }
    let directory = &cluster.directory;
    let cgroup = directory.file_name().unwrap_or_default().to_string_lossy();
    fs::write(directory.join(CGROUP_FILE), &*cgroup)?;
    cluster.script(&format!(
        "cd /sys/fs/cgroup
         [ -d cpuset ] || {{ echo 'the real node needs cgroup v1'; exit 1; }}
         for hierarchy in *; do mkdir -p $hierarchy/{cgroup}; done
         cp cpuset/cpuset.cpus cpuset/cpuset.mems cpuset/{cgroup}"
    ))?;
    let config = json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "authentication": {"x509": {"clientCAFile": cluster.api.1.join("ca.crt")}},
        "cgroupRoot": format!("/{cgroup}"),
        "containerRuntimeEndpoint": endpoint,
        "failCgroupV1": false,
        "failSwapOn": false,
        "makeIPTablesUtilChains": false,
        "podLogsDir": directory.join(NODE_DATA).join("logs"),
        "resolvConf": directory.join("resolv.conf"),
        "staticPodPath": MANIFESTS,
        "volumePluginDir": "/run/volume-plugins",
        // As `pintle up` has them.
        "clusterDNS": ["10.96.0.10"],
        "clusterDomain": "cluster.local",
        "evictionHard": {"nodefs.available": "1Gi", "memory.available": "100Mi"},
        "seccompDefault": true,
        // What takes a minute by default must happen before a check counts as settled.
        "syncFrequency": "4s",
        "volumeStatsAggPeriod": "10s",
    });
    fs::write(directory.join("kubelet.json"), config.to_string())?;
    let arguments = format!(
        "{GATES} --config=kubelet.json --kubeconfig=admin.kubeconfig --root-dir=$DIR/{NODE_DATA}/kubelet --node-ip={NODE}"
    );
    cluster
        .spawn(
            Component::Kubelet,
            "kubelet",
            cluster.command(NODE, program, &arguments),
        )
        .await
}
