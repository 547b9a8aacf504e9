//! External OCI runtimes. Each check runs with runc and with gVisor.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use harness::{DEADLINE, wait_until};
use proto::cri::security_profile::ProfileType;
use proto::cri::*;
use streams::server::{End, Wanted};
use tokio::io::AsyncWriteExt as _;

use crate::node::{IMAGE, Node, messages, secured, shell, strings};
use crate::streams::{attach, command, read};

macro_rules! with_each_runtime {
    ($($check:ident),*) => {$(
        mod $check {
            #[tokio::test]
            async fn runc() { super::$check("runc").await }
            #[tokio::test]
            async fn runsc() { super::$check("runsc").await }
        }
    )*};
}

with_each_runtime!(
    containers_share_a_pod_and_outlive_the_server,
    exec_and_attach_have_streams,
    the_security_context_applies,
    a_shared_pid_namespace_reaps,
    a_memory_limit_kills
);

async fn run_pod(
    node: &mut Node,
    config: PodSandboxConfig,
    handler: &str,
) -> Result<String, String> {
    let request = RunPodSandboxRequest {
        config: Some(config),
        runtime_handler: handler.to_owned(),
    };
    let response = node.cri.run_pod_sandbox(request).await;
    let response = response.map_err(|status| status.message().to_owned())?;
    Ok(response.into_inner().pod_sandbox_id)
}

async fn start_node() -> Node {
    // Debian 12's runsc cannot start its own network stack on a recent kernel.
    let prelude = r#"set -- "$@" --runtime-handler="runsc=runsc --network=host""#;
    Node::start_with(prelude, |_| {}).await
}

async fn start(handler: &str) -> (Node, String) {
    let mut node = start_node().await;
    let config = node.pod_config("pod");
    let pod = run_pod(&mut node, config, handler).await.unwrap();
    (node, pod)
}

async fn wait_for_log(node: &mut Node, id: &str, text: &str) {
    let log = node.status(id).await.log_path;
    let read = || fs::read_to_string(&log).unwrap();
    assert!(
        harness::eventually(DEADLINE, || read().contains(text)),
        "{}",
        read()
    );
}

async fn containers_share_a_pod_and_outlive_the_server(handler: &str) {
    let (mut node, pod) = start(handler).await;
    let script = "trap 'echo stopped; exit 9' TERM; echo shm >/dev/shm/f
        while :; do nc -l -p 80 -e echo page; done 2>/dev/null & echo serving; while :; do sleep 1; done";
    let server = node.run(&pod, shell(script)).await;
    wait_for_log(&mut node, &server, "serving").await;
    // `nc` polls before it reads, which Debian 12's runsc needs (docs/applications/isolation.md).
    let script = "until nc 127.0.0.1 80 2>/dev/null; do sleep 0.1; done
        cat /dev/shm/f; hostname; echo $$; exit 3";
    assert_eq!(
        node.script(&pod, script).await,
        (3, "page\nshm\npod\n1\n".to_owned())
    );
    let is_gvisor = node
        .exec(&server, "dmesg | grep -q 'Starting gVisor'")
        .await
        .0
        == 0;
    assert_eq!(is_gvisor, handler == "runsc");

    let mut from_node = std::process::Command::new("nsenter");
    from_node.args(["--net", "--target", &node.pid().to_string()]);
    from_node.args(["busybox", "nc", "10.99.0.2", "80"]);
    let is_served = || from_node.output().unwrap().stdout == b"page\n";
    wait_until(is_served);

    let mut missing = shell("");
    missing.command = strings(&["no-such-program"]);
    let missing = node.create(&pod, missing).await;
    let error = node.start_container(&missing).await.unwrap_err();
    assert!(error.message().contains("no-such-program"), "{error}");

    let request = ContainerStatsRequest {
        container_id: server.clone(),
    };
    let stats = node
        .cri
        .container_stats(request)
        .await
        .unwrap()
        .into_inner()
        .stats
        .unwrap();
    assert!(stats.cpu.unwrap().usage_core_nano_seconds.unwrap().value > 0);
    assert!(stats.memory.unwrap().working_set_bytes.unwrap().value > 0);

    node.restart().await;
    assert_eq!(
        node.exec(&server, "echo again; exit 4").await,
        (4, "again\n".to_owned())
    );
    let request = StopContainerRequest {
        container_id: server.clone(),
        timeout: 60,
    };
    node.cri.stop_container(request).await.unwrap();
    let status = node.ended(&server).await;
    assert_eq!(status.exit_code, 9);
    assert_eq!(
        messages(&fs::read_to_string(status.log_path).unwrap()),
        "serving\nstopped\n"
    );
    node.end().await;
}

async fn exec_and_attach_have_streams(handler: &str) {
    let (mut node, pod) = start(handler).await;
    let mut config = shell("read line; echo got $line");
    (config.stdin, config.stdin_once) = (true, true);
    let id = node.run(&pod, config).await;
    for (tty, expected) in [(false, "line pipe\n"), (true, "line terminal\r\n")] {
        let script = "read x; [ -t 0 ] && echo $x terminal || echo $x pipe; exit 7";
        let (stdin, stdout, stderr) = (true, true, !tty);
        let request = ExecRequest {
            container_id: id.clone(),
            cmd: strings(&["sh", "-c", script]),
            stdin,
            stdout,
            stderr,
            tty,
        };
        let url = node.cri.exec(request).await.unwrap().into_inner().url;
        let mut run = command(
            &node,
            &url,
            Wanted {
                stdin,
                stdout,
                stderr,
                tty,
            },
        )
        .await;
        run.stdin
            .as_mut()
            .unwrap()
            .write_all(b"line\n")
            .await
            .unwrap();
        let output = read(run.stdout).await;
        assert!(output.ends_with(expected), "{output:?}");
        assert_eq!(run.ending.wait().await, End::Exited(7));
    }

    let sync = |cmd: &[&str], timeout| ExecSyncRequest {
        container_id: id.clone(),
        cmd: strings(cmd),
        timeout,
    };
    let error = node
        .cri
        .exec_sync(sync(&["no-such-program"], 0))
        .await
        .unwrap_err();
    assert!(error.message().contains("no-such-program"), "{error}");
    let error = node
        .cri
        .exec_sync(sync(&["sleep", "4321"], 1))
        .await
        .unwrap_err();
    assert_eq!(error.code(), tonic::Code::DeadlineExceeded);
    let is_killed = harness::eventually_async(DEADLINE, async || {
        node.exec(&id, "pidof sleep").await.0 == 1
    });
    assert!(is_killed.await);

    let mut run = attach(&mut node, &id).await;
    run.stdin.take().unwrap().write_all(b"one\n").await.unwrap();
    assert_eq!(read(run.stdout).await, "got one\n");

    let mut config = shell("[ -t 0 ] && echo terminal");
    config.tty = true;
    let (code, output) = node.output(&pod, config).await;
    assert_eq!((code, output.trim()), (0, "terminal"));
    node.end().await;
}

async fn the_security_context_applies(handler: &str) {
    let (mut node, pod) = start(handler).await;
    let profile = |kind: ProfileType, path: &str| {
        Some(SecurityProfile {
            profile_type: kind.into(),
            localhost_ref: path.to_owned(),
        })
    };
    let data = node.path("data");
    fs::create_dir(&data).unwrap();
    fs::set_permissions(&data, fs::Permissions::from_mode(0o777)).unwrap();
    let restricted = LinuxContainerSecurityContext {
        run_as_username: "web".to_owned(),
        supplemental_groups: vec![55],
        readonly_rootfs: true,
        no_new_privs: true,
        masked_paths: strings(&["/proc/kallsyms"]),
        seccomp: profile(ProfileType::RuntimeDefault, ""),
        ..LinuxContainerSecurityContext::default()
    };
    let script = "exec 2>/dev/null; id -u; id -G | xargs -n1 | sort -n | xargs; echo $HOME; grep CapEff /proc/self/status
        for path in /tmp /ro /rw /image; do touch $path/f && echo $path; done; ls /image/passwd
        head -1 /proc/kallsyms; unshare -U true || echo filtered";
    let mut config = secured(script, restricted);
    let mount = |path: &str, readonly| Mount {
        container_path: path.to_owned(),
        host_path: data.display().to_string(),
        readonly,
        ..Mount::default()
    };
    let image = Mount {
        host_path: String::new(),
        image: Some(ImageSpec {
            image: IMAGE.to_owned(),
            ..ImageSpec::default()
        }),
        image_sub_path: "etc".to_owned(),
        ..mount("/image", true)
    };
    config.mounts = vec![mount("/ro", true), mount("/rw", false), image];
    let expected = "101\n7 55 102\n/srv\nCapEff:\t0000000000000000\n/rw\n/image/passwd\nfiltered\n";
    assert_eq!(node.output(&pod, config).await.1, expected);
    assert!(data.join("f").exists());

    let path = node.path("seccomp.json");
    let rules = r#"[{"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO"}]"#;
    fs::write(
        &path,
        format!(r#"{{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": {rules}}}"#),
    )
    .unwrap();
    let root = LinuxContainerSecurityContext {
        readonly_paths: strings(&["/proc/sys"]),
        capabilities: Some(Capability {
            drop_capabilities: strings(&["ALL"]),
            add_capabilities: strings(&["CHOWN", "MKNOD"]),
            ..Capability::default()
        }),
        seccomp: profile(ProfileType::Localhost, path.to_str().unwrap()),
        ..LinuxContainerSecurityContext::default()
    };
    let script = "exec 2>/dev/null; grep CapEff /proc/self/status; mkdir /d || echo filtered
        mknod /loop c 10 237 && true </loop || echo no device";
    let expected = "CapEff:\t0000000008000001\nfiltered\nno device\n";
    assert_eq!(node.output(&pod, secured(script, root)).await.1, expected);

    let privileged = LinuxContainerSecurityContext {
        privileged: true,
        ..LinuxContainerSecurityContext::default()
    };
    assert_eq!(
        node.output(&pod, secured("mount -t tmpfs x /srv", privileged))
            .await
            .0,
        0
    );
    node.end().await;
}

async fn a_shared_pid_namespace_reaps(handler: &str) {
    let mut node = start_node().await;
    let mut config = node.pod_config("pod");
    let shared = Some(NamespaceOption::default());
    let context = config.linux.as_mut().unwrap().security_context.as_mut();
    context.unwrap().namespace_options.clone_from(&shared);
    let pod = run_pod(&mut node, config, handler).await.unwrap();
    let context = LinuxContainerSecurityContext {
        namespace_options: shared,
        ..LinuxContainerSecurityContext::default()
    };
    let sleeper = node
        .run(
            &pod,
            secured("httpd -p 80; echo up; exec sleep 1000", context.clone()),
        )
        .await;
    wait_for_log(&mut node, &sleeper, "up").await;
    let script =
        "killall httpd; while pidof httpd >/dev/null; do sleep 0.1; done; cat /proc/1/comm";
    assert_eq!(
        node.output(&pod, secured(script, context)).await,
        (0, "pause\n".to_owned())
    );
    node.end().await;
}

async fn a_memory_limit_kills(handler: &str) {
    const MEMORY: i64 = 128 << 20;
    let (mut node, pod) = start(handler).await;
    // `runsc run` shares the pod's limit, so an OOM kill before it has returned would fail the start.
    let signals = tempfile::tempdir().unwrap();
    let mut config = shell(
        "until [ -e /signals/go ]; do sleep 0.05; done; exec dd if=/dev/zero of=/dev/null bs=300M count=1",
    );
    config.mounts.push(Mount {
        container_path: "/signals".to_owned(),
        host_path: signals.path().display().to_string(),
        ..Mount::default()
    });
    config.linux.as_mut().unwrap().resources = Some(LinuxContainerResources {
        memory_limit_in_bytes: MEMORY,
        memory_swap_limit_in_bytes: MEMORY,
        oom_score_adj: 1000,
        ..LinuxContainerResources::default()
    });
    if handler == "runsc" {
        let request = CreateContainerRequest {
            pod_sandbox_id: pod.clone(),
            config: Some(config.clone()),
            sandbox_config: None,
        };
        let error = node.cri.create_container(request).await.unwrap_err();
        assert!(
            error.message().contains("set a memory limit on the pod"),
            "{error}"
        );
        // As a kubelet does.
        let parent = node.pod_config("pod").linux.unwrap().cgroup_parent;
        let v1 = format!("/sys/fs/cgroup/memory{parent}/memory.limit_in_bytes");
        let v2 = format!("/sys/fs/cgroup{parent}/memory.max");
        fs::write(v1, MEMORY.to_string())
            .or_else(|_| fs::write(v2, MEMORY.to_string()))
            .unwrap();
    }
    let id = node.run(&pod, config).await;
    fs::write(signals.path().join("go"), "").unwrap();
    let status = node.ended(&id).await;
    assert_eq!(
        (status.exit_code, status.reason.as_str()),
        (137, "OOMKilled")
    );
    node.end().await;
}

#[tokio::test]
async fn only_configured_and_installed_handlers_run() {
    let prelude = r#"set -- "$@" --runtime-handler="own=$DIR/wrapper --debug" \
        --runtime-handler="absent=$DIR/absent" --default-runtime=own"#;
    let mut node = Node::start_with(prelude, |directory| {
        let wrapper = directory.join("wrapper");
        fs::write(
            &wrapper,
            "#!/bin/sh\necho \"$*\" >>\"$0.log\"\nexec runc \"$@\"\n",
        )
        .unwrap();
        fs::set_permissions(wrapper, fs::Permissions::from_mode(0o755)).unwrap();
    })
    .await;
    let status = node.cri.status(StatusRequest::default()).await.unwrap();
    let handlers = status.into_inner().runtime_handlers;
    let mut names: Vec<_> = handlers.iter().map(|one| one.name.as_str()).collect();
    names.retain(|name| *name != "crun");
    assert_eq!(names, ["", "own", "pintle", "runc", "runsc"]);
    for (handler, expected) in [
        ("sh", "no runtime for \"sh\""),
        ("absent", "is not installed"),
    ] {
        let config = node.pod_config(handler);
        let error = run_pod(&mut node, config, handler).await.unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
    for (name, handler, is_wrapped) in [("built-in", "pintle", false), ("default", "", true)] {
        let config = node.pod_config(name);
        let pod = run_pod(&mut node, config, handler).await.unwrap();
        assert_eq!(node.script(&pod, "echo ran").await.1, "ran\n");
        let log = fs::read_to_string(node.path("wrapper.log")).unwrap_or_default();
        // NVIDIA's wrapper adds its devices only on `create`.
        for argument in ["--debug", " create ", " start "] {
            assert_eq!(log.contains(argument), is_wrapped, "{argument}: {log}");
        }
    }
    node.end().await;
}

#[tokio::test]
async fn without_runc_its_handler_is_the_built_in_runtime() {
    let prelude = r#"set -- env PATH=/nowhere "$@""#;
    let mut node = Node::start_with(prelude, |_| {}).await;
    let config = node.pod_config("sandboxed");
    let error = run_pod(&mut node, config, "runsc").await.unwrap_err();
    assert!(error.contains("is not installed"), "{error}");
    let config = node.pod_config("plain");
    let pod = run_pod(&mut node, config, "runc").await.unwrap();
    assert_eq!(node.script(&pod, "echo ran").await.1, "ran\n");
    node.end().await;
}

#[tokio::test]
async fn gvisor_does_not_fall_back_to_the_hosts_network_stack() {
    let prelude = r#"set -- "$@" --runtime-handler="old=$DIR/old""#;
    let mut node = Node::start_with(prelude, |directory| {
        let script = r#"#!/bin/sh
case "$*" in *--version* | *--network=host* | *delete*) exec runsc "$@" ;; esac
error='{"level":"error","msg":"cannot run with network enabled in root network namespace"}'
for flag; do case $flag in --log=*) echo "$error" >"${flag#--log=}" ;; esac; done
exit 128
"#;
        fs::write(directory.join("old"), script).unwrap();
        fs::set_permissions(directory.join("old"), fs::Permissions::from_mode(0o755)).unwrap();
    })
    .await;
    let config = node.pod_config("pod");
    let error = run_pod(&mut node, config, "old").await.unwrap_err();
    assert!(error.contains("upgrade gVisor"), "{error}");
    node.end().await;
}

#[tokio::test]
async fn gvisor_refuses_what_it_would_ignore() {
    let mut node = Node::start().await;
    let mut config = node.pod_config("sysctls");
    let sysctls = &mut config.linux.as_mut().unwrap().sysctls;
    sysctls.insert("net.ipv4.tcp_syncookies".to_owned(), "0".to_owned());
    let error = run_pod(&mut node, config, "runsc").await.unwrap_err();
    assert_eq!(error, "gVisor does not support sysctls");
    node.end().await;
}

#[tokio::test]
async fn gvisor_leaves_the_hosts_addresses_alone_and_dies_with_its_shim() {
    let mut node = Node::start().await;
    let mut config = node.pod_config("host");
    let linux = config.linux.as_mut().unwrap();
    let context = linux.security_context.as_mut().unwrap();
    context.namespace_options.as_mut().unwrap().network = NamespaceMode::Node.into();
    let parent = linux.cgroup_parent.clone();
    let pod = run_pod(&mut node, config, "runsc").await.unwrap();
    let id = node
        .run(
            &pod,
            shell("httpd -p 127.0.0.1:8080; echo up; exec sleep 1000"),
        )
        .await;
    wait_for_log(&mut node, &id, "up").await;
    node.dial("127.0.0.1:8080".parse().unwrap()).await;

    let sandbox =
        ["/memory", ""].map(|hierarchy| format!("/sys/fs/cgroup{hierarchy}{parent}/{pod}"));
    let has_sandbox = || sandbox.iter().any(|group| fs::exists(group).unwrap());
    assert!(has_sandbox());
    let shim = rustix::process::Pid::from_raw(node.shims()[0]).unwrap();
    rustix::process::kill_process(shim, rustix::process::Signal::KILL).unwrap();
    node.ended(&id).await;
    wait_until(|| !has_sandbox());
    node.end().await;
}
