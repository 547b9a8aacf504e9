//! Containers inherit nothing from the process that started the server.

use proto::cri::*;

use crate::node::{Node, messages, secured, shell};

/// Changes all the state that common tools can change.
const UNUSUAL: &str = r#"
    exec 7<"$DIR"; umask 077; export SECRET=1
    echo 500 >/proc/self/oom_score_adj; echo 900000 >/proc/self/timerslack_ns; echo 1 >/proc/self/coredump_filter
    set -- env --ignore-signal=HUP,INT,QUIT --block-signal=USR1,TERM \
        prlimit --nofile=512: --stack=4194304: --core=$(ulimit -Hc): --fsize=4000000000: --nproc=9000: --msgqueue=1000: \
        nice -n 3 chrt --batch 0 ionice -c 2 -n 7 taskset -c 0 setarch -R \
        setpriv --groups 55 --inh-caps +kill --ambient-caps +kill "$@""#;

/// Prints the state of its own shell, which is the process that the runtime started.
const REPORT: &str = r#"
    ls /proc/$$/fd; env | sort; cat /proc/$$/limits /proc/$$/personality /proc/$$/oom_score_adj
    cat /proc/self/timerslack_ns /proc/$$/coredump_filter; ionice -p $$; cut -d' ' -f7,19,41 /proc/$$/stat
    stat -c '%a %n' / /etc/hosts /etc/hostname /etc/resolv.conf /new /sys/fs/cgroup/*
    exec grep -E '^(Umask|Groups|SigBlk|SigIgn|Cap...|Cpus_allowed):' /proc/self/status"#;

/// The output of a container's main process and of an exec, and the descriptors of the shim.
async fn report(prelude: &str) -> (String, String) {
    let mut node = Node::start_with(prelude, |_| {}).await;
    let config = node.pod_config("clean");
    let pod = node.pod(config).await;
    let context = LinuxContainerSecurityContext {
        run_as_username: "web".to_owned(),
        ..LinuxContainerSecurityContext::default()
    };
    let container = |script: &str| {
        let mut config = secured(script, context.clone());
        config.mounts = vec![Mount {
            host_path: node.path("new").display().to_string(),
            container_path: "/new".to_owned(),
            ..Mount::default()
        }];
        config
    };
    let (first, sleeper) = (container(REPORT), container("exec sleep 1000"));
    let first = node.run(&pod, first).await;
    let log = std::fs::read_to_string(node.ended(&first).await.log_path).unwrap();
    let sleeper = node.run(&pod, sleeper).await;
    let (code, exec) = node.exec(&sleeper, REPORT).await;
    assert_eq!(code, 0, "{exec}");
    let [shim] = node.shims()[..] else {
        panic!("one pod has one shim");
    };
    for entry in std::fs::read_dir(format!("/proc/{shim}/fd")).unwrap() {
        let target = std::fs::read_link(entry.unwrap().path()).unwrap_or_default();
        assert_ne!(target, node.path(""));
    }
    let environment = std::fs::read_to_string(format!("/proc/{shim}/environ")).unwrap();
    assert!(!environment.contains("SECRET"));
    node.end().await;
    (messages(&log), exec)
}

#[tokio::test]
async fn containers_and_execs_start_the_same_however_the_server_was_started() {
    let (usual, unusual) = tokio::join!(report(""), report(UNUSUAL));
    assert_eq!(usual, unusual);
    for text in [usual.0, usual.1] {
        assert!(text.starts_with("0\n1\n2\nHOME="), "{text}");
        for line in [
            "Umask:\t0022",
            "SigBlk:\t0000000000000000",
            "755 /",
            "644 /etc/hosts",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}: {text}");
        }
    }
}

/// Kubernetes' DRA tests rely on `HOME` coming last.
#[tokio::test]
async fn the_environment_keeps_its_order() {
    let mut node = Node::start().await;
    let config = node.pod_config("order");
    let pod = node.pod(config).await;
    let mut config = shell(r"tr '\0' '\n' < /proc/$$/environ | cut -d= -f1 | tail -n 3");
    config.envs = Vec::from(["z", "a"].map(|key| KeyValue {
        key: key.to_owned(),
        value: "1".into(),
    }));
    assert_eq!(
        node.output(&pod, config).await,
        (0, "z\na\nHOME\n".to_owned())
    );
    node.end().await;
}
