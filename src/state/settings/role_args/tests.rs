use clap::Parser;

use super::{NodeArgs, ServerArgs};

#[derive(Parser)]
struct Flags {
    #[command(flatten)]
    server: ServerArgs,
    #[command(flatten)]
    node: NodeArgs,
}

fn flags(line: &str) -> Flags {
    Flags::try_parse_from(["up"].into_iter().chain(line.split(' '))).unwrap()
}

fn own(line: &str) -> Vec<String> {
    line.split(' ').map(str::to_owned).collect()
}

fn check(line: &str) -> anyhow::Result<Vec<String>> {
    let flags = flags(line);
    Ok([flags.server.check()?, flags.node.check()?].concat())
}

#[test]
fn the_users_flags_replace_pintles_except_those_that_add_up() {
    let server = flags(
        "--kube-apiserver-arg authorization-mode=RBAC --kube-apiserver-arg \
         --enable-admission-plugins=AlwaysPullImages --etcd-arg enable-v2=false \
         --kube-controller-manager-arg controllers=*,-cronjob",
    )
    .server;
    let ours = own("--authorization-mode=Node,RBAC --enable-admission-plugins=NodeRestriction");
    let api = server.api_server(ours).unwrap().0.flags;
    assert_eq!(api.authorization_mode, ["RBAC"]);
    assert_eq!(
        api.enable_admission_plugins,
        ["NodeRestriction", "AlwaysPullImages"]
    );
    assert_eq!(
        server.etcd(own("--enable-v2=true --name=a")),
        ["--name=a", "--enable-v2=false"]
    );
    let (_, manager) = server.controllers(Vec::new()).unwrap();
    assert!(!manager.is_enabled("cronjob-controller") && manager.is_enabled("job-controller"));
}

#[test]
fn a_kubelet_config_file_replaces_pintles_flags() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("kubelet.yaml");
    let line = format!(
        "--kubelet-arg max-pods=7 --kubelet-arg config={}",
        path.display()
    );
    std::fs::write(&path, "kind: KubeletConfiguration\nseccompDefault: false\n").unwrap();
    let ours = own("--seccomp-default=true --cluster-domain=cluster.local");
    let settings = flags(&line).node.kubelet(ours).unwrap();
    assert_eq!((settings.max_pods, settings.seccomp_default), (7, false));
    assert_eq!(settings.cluster_domain, "cluster.local");
    std::fs::write(&path, "kind: KubeletConfiguration\ncgroupsPerQOS: yes\n").unwrap();
    check(&line).unwrap();
    std::fs::write(&path, "kind: KubeletConfiguration\ncgroupRoot: /other\n").unwrap();
    assert!(
        check(&line)
            .unwrap_err()
            .to_string()
            .contains("cgroupRoot is set by Pintle")
    );
}

#[test]
fn a_flag_that_is_unknown_invalid_or_pintles_own_is_refused_by_name() {
    for (role, flag) in [
        ("etcd", "quota-bytes=1"),
        ("etcd", "snapshot-count=many"),
        ("etcd", "initial-cluster-state=existing"),
        ("kube-apiserver", "etcd-servers=http://127.0.0.1:1"),
        ("kube-apiserver", "audit-log-pat=x"),
        ("kube-controller-manager", "leader-elect=false"),
        ("kube-controller-manager", "node-monitor-period=5"),
        ("kube-scheduler", "secure-port=1"),
        ("kubelet", "max-pods=many"),
        ("kubelet", "v=4"),
        ("kube-proxy", "cleanup"),
    ] {
        let error = check(&format!("--{role}-arg {flag}"))
            .unwrap_err()
            .to_string();
        let name = flag.split('=').next().unwrap();
        assert!(error.starts_with(&format!("--{role}-arg: ")), "{error}");
        assert!(error.contains(name) && !error.contains('\n'), "{error}");
    }
}

#[test]
fn a_flag_without_effect_is_warned_of() {
    assert_eq!(
        check("--etcd-arg quota-backend-bytes=4000000000").unwrap(),
        [""; 0]
    );
    let warnings = check("--etcd-arg backend-bbolt-freelist-type=array").unwrap();
    assert!(
        warnings[0].contains("--backend-bbolt-freelist-type has no effect"),
        "{warnings:?}"
    );
    let server = flags("--kube-apiserver-arg watch-cache=false").server;
    let (_, warnings) = server.api_server(Vec::new()).unwrap();
    assert!(
        warnings[0].contains("--watch-cache=false has no effect"),
        "{warnings:?}"
    );
}
