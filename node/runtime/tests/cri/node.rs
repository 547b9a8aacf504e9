//! A runtime server in private network and mount namespaces, with CRI clients.

use std::collections::HashMap;
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use harness::{DEADLINE, wait_for_async};
use proto::cri::image_service_client::ImageServiceClient;
use proto::cri::runtime_service_client::RuntimeServiceClient;
use proto::cri::*;
use tonic::transport::Channel;

pub(crate) struct Node {
    server: Option<Child>,
    directory: tempfile::TempDir,
    /// The parent cgroup of this node's pods.
    group: String,
    /// See [`Node::start_with`].
    prelude: String,
    pub(crate) cri: RuntimeServiceClient<Channel>,
    pub(crate) images: ImageServiceClient<Channel>,
}

/// The test image: busybox with its applets, and a few users.
pub(crate) const IMAGE: &str = "localhost/busybox:latest";

impl Node {
    pub(crate) async fn start() -> Self {
        Self::start_with("", |_| {}).await
    }

    /// `prepare` gets the node's empty directory. `prelude` is a shell script that runs in the server's
    /// namespaces before each start, with the server's command line in `$@`, the directory in `$DIR` and
    /// the name of the node's cgroup in `$GROUP`.
    pub(crate) async fn start_with(prelude: &str, prepare: impl FnOnce(&Path)) -> Self {
        let directory = tempfile::tempdir().unwrap();
        prepare(directory.path());
        let group = format!("pintle-test-{}-{}", std::process::id(), number());
        let image = crate::layout::write(directory.path(), IMAGE);
        let images = directory.path().join("root/images");
        let images = runtime::image::Images::open(&images, Default::default()).await;
        images.unwrap().import(&image).await.unwrap();
        let server = serve(directory.path(), &group, prelude);
        let (cri, images) = connect(directory.path()).await;
        Self {
            server: Some(server),
            group,
            prelude: prelude.to_owned(),
            directory,
            cri,
            images,
        }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// The server's PID.
    pub(crate) fn pid(&self) -> i32 {
        self.server.as_ref().unwrap().id().cast_signed()
    }

    /// Kills the server and starts another one.
    pub(crate) async fn restart(&mut self) {
        let mut server = self.server.take().unwrap();
        server.kill().unwrap();
        server.wait().unwrap();
        self.server = Some(serve(self.directory.path(), &self.group, &self.prelude));
        (self.cri, self.images) = connect(self.directory.path()).await;
    }

    /// Runs a shell script in the server's mount namespace, in the node's directory.
    pub(crate) fn on_host(&self, script: &str) {
        let server = self.server.as_ref().unwrap().id().to_string();
        let output = Command::new("nsenter")
            .args(["--mount", "--target", &server, "sh", "-c"])
            .arg(format!("cd \"$0\" && {script}"))
            .arg(self.directory.path())
            .output()
            .unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
    }

    /// The processes that write to the log of one of this node's shims.
    pub(crate) fn shims(&self) -> Vec<i32> {
        let state = self.path("state");
        let processes = std::fs::read_dir("/proc").unwrap().flatten();
        let is_ours = |entry: &std::fs::DirEntry| {
            std::fs::read_link(entry.path().join("fd/2")).is_ok_and(|log| log.starts_with(&state))
        };
        let pid = |entry: std::fs::DirEntry| entry.file_name().to_str()?.parse().ok();
        processes.filter(is_ours).filter_map(pid).collect()
    }

    /// A connection to a port on the server's own loopback.
    pub(crate) async fn dial(&self, address: std::net::SocketAddr) -> tokio::net::TcpStream {
        let server = self.server.as_ref().unwrap().id();
        // A network namespace is entered per thread.
        let stream = std::thread::spawn(move || {
            let network = std::fs::File::open(format!("/proc/{server}/ns/net")).unwrap();
            rustix::thread::move_into_link_name_space(network.as_fd(), None).unwrap();
            std::net::TcpStream::connect(address).unwrap()
        });
        let stream = stream.join().unwrap();
        stream.set_nonblocking(true).unwrap();
        tokio::net::TcpStream::from_std(stream).unwrap()
    }

    pub(crate) fn pod_config(&self, name: &str) -> PodSandboxConfig {
        PodSandboxConfig {
            metadata: Some(PodSandboxMetadata {
                name: name.to_owned(),
                uid: format!("uid-{name}"),
                namespace: "default".to_owned(),
                attempt: 0,
            }),
            hostname: name.to_owned(),
            log_directory: self.path(&format!("logs/{name}")).display().to_string(),
            linux: Some(LinuxPodSandboxConfig {
                cgroup_parent: format!("/{}/{name}", self.group),
                security_context: Some(LinuxSandboxSecurityContext {
                    namespace_options: Some(container_pid_namespace()),
                    ..LinuxSandboxSecurityContext::default()
                }),
                ..LinuxPodSandboxConfig::default()
            }),
            ..PodSandboxConfig::default()
        }
    }

    pub(crate) async fn pod(&mut self, config: PodSandboxConfig) -> String {
        let request = RunPodSandboxRequest {
            config: Some(config),
            runtime_handler: String::new(),
        };
        let reply = self.cri.run_pod_sandbox(request).await.unwrap();
        reply.into_inner().pod_sandbox_id
    }

    pub(crate) async fn create(&mut self, pod: &str, config: ContainerConfig) -> String {
        let request = CreateContainerRequest {
            pod_sandbox_id: pod.to_owned(),
            config: Some(config),
            sandbox_config: None,
        };
        let reply = self.cri.create_container(request).await.unwrap();
        reply.into_inner().container_id
    }

    pub(crate) async fn start_container(&mut self, id: &str) -> Result<(), tonic::Status> {
        let container_id = id.to_owned();
        let request = StartContainerRequest { container_id };
        self.cri.start_container(request).await.map(drop)
    }

    /// Creates and starts a container.
    pub(crate) async fn run(&mut self, pod: &str, config: ContainerConfig) -> String {
        let id = self.create(pod, config).await;
        self.start_container(&id).await.unwrap();
        id
    }

    /// Creates a container that must fail to start, and returns why.
    pub(crate) async fn start_error(&mut self, pod: &str, config: ContainerConfig) -> String {
        let id = self.create(pod, config).await;
        let error = self.start_container(&id).await.unwrap_err();
        error.message().to_owned()
    }

    pub(crate) async fn status(&mut self, id: &str) -> ContainerStatus {
        let request = ContainerStatusRequest {
            container_id: id.to_owned(),
            verbose: false,
        };
        let reply = self.cri.container_status(request).await.unwrap();
        reply.into_inner().status.unwrap()
    }

    /// Waits until a container has exited.
    pub(crate) async fn ended(&mut self, id: &str) -> ContainerStatus {
        let has_exited = |it: &ContainerStatus| it.state() == ContainerState::ContainerExited;
        wait_for_async(id, async || self.status(id).await, has_exited).await
    }

    /// Runs a shell script in a container of its own, and returns exit code and log.
    pub(crate) async fn script(&mut self, pod: &str, script: &str) -> (i32, String) {
        let config = shell(script);
        self.output(pod, config).await
    }

    pub(crate) async fn output(&mut self, pod: &str, config: ContainerConfig) -> (i32, String) {
        let id = self.run(pod, config).await;
        let status = self.ended(&id).await;
        let text = std::fs::read_to_string(&status.log_path).unwrap();
        (status.exit_code, messages(&text))
    }

    /// Runs a command in a running container.
    pub(crate) async fn exec(&mut self, id: &str, script: &str) -> (i32, String) {
        let request = ExecSyncRequest {
            container_id: id.to_owned(),
            cmd: strings(&["sh", "-c", script]),
            timeout: 120,
        };
        let reply = self.cri.exec_sync(request).await.unwrap().into_inner();
        let text = String::from_utf8_lossy(&reply.stdout).into_owned();
        (
            reply.exit_code,
            text + &String::from_utf8_lossy(&reply.stderr),
        )
    }

    /// Removes all pods and stops the server.
    pub(crate) async fn end(mut self) {
        let request = ListPodSandboxRequest::default();
        let pods = self.cri.list_pod_sandbox(request).await.unwrap();
        for pod in pods.into_inner().items {
            let pod_sandbox_id = pod.id;
            let request = RemovePodSandboxRequest { pod_sandbox_id };
            self.cri.remove_pod_sandbox(request).await.unwrap();
        }
        for group in self.groups() {
            std::fs::remove_dir(group).unwrap();
        }
    }

    fn groups(&self) -> Vec<PathBuf> {
        let hierarchies = std::fs::read_dir("/sys/fs/cgroup").unwrap();
        let groups = hierarchies.map(|one| one.unwrap().path().join(&self.group));
        let groups = groups.chain([Path::new("/sys/fs/cgroup").join(&self.group)]);
        groups.filter(|group| group.exists()).collect()
    }
}

/// Kills all processes, even after a failed test.
impl Drop for Node {
    fn drop(&mut self) {
        if let Some(mut server) = self.server.take() {
            let _ = server.kill();
            let _ = server.wait();
        }
        for pid in self.shims() {
            let pid = rustix::process::Pid::from_raw(pid).unwrap();
            let _ = rustix::process::kill_process(pid, rustix::process::Signal::KILL);
        }
        for group in self.groups() {
            empty(&group);
        }
        let _ = sys::mount::unmount_below(self.directory.path());
    }
}

/// Kills the processes of a cgroup and its descendants, and removes the cgroups.
fn empty(group: &Path) {
    for entry in std::fs::read_dir(group).into_iter().flatten().flatten() {
        if entry.path().is_dir() {
            empty(&entry.path());
        }
    }
    // Best effort: leak checks report any leftovers.
    let _ = harness::eventually(Duration::from_secs(1), || {
        let list = std::fs::read_to_string(group.join("cgroup.procs")).unwrap_or_default();
        for pid in list.lines().filter_map(|line| line.parse().ok()) {
            let pid = rustix::process::Pid::from_raw(pid).unwrap();
            let _ = rustix::process::kill_process(pid, rustix::process::Signal::KILL);
        }
        std::fs::remove_dir(group).is_ok()
    });
}

fn serve(directory: &Path, group: &str, prelude: &str) -> Child {
    let log = std::fs::File::options();
    let log = { log }
        .create(true)
        .append(true)
        .open(directory.join("server.log"));
    let server = harness::runtime_command().unwrap();
    Command::new("unshare")
        .args(["--net", "--mount", "--"])
        .args([
            "sh",
            "-ec",
            &format!("ip link set lo up\n{prelude}\nexec \"$@\""),
            "sh",
        ])
        .env("DIR", directory)
        .env("GROUP", group)
        .arg(server.get_program())
        .args(server.get_args())
        .arg("--listen")
        .arg(directory.join("cri.sock"))
        .arg("--root")
        .arg(directory.join("root"))
        .arg("--state")
        .arg(directory.join("state"))
        .arg("--cni-conf-dir")
        .arg(directory.join("cni"))
        .args(["--pod-cidr", "10.99.0.0/24"])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(log.unwrap())
        .spawn()
        .unwrap()
}

async fn connect(directory: &Path) -> (RuntimeServiceClient<Channel>, ImageServiceClient<Channel>) {
    let address = format!("unix://{}", directory.join("cri.sock").display());
    let endpoint = tonic::transport::Endpoint::from_shared(address).unwrap();
    let mut clients = None;
    let responds = harness::eventually_async(DEADLINE, async || {
        let Ok(channel) = endpoint.connect().await else {
            return false;
        };
        let mut cri = RuntimeServiceClient::new(channel.clone());
        let responds = cri.version(VersionRequest::default()).await.is_ok();
        clients = Some((cri, ImageServiceClient::new(channel)));
        responds
    });
    let log = || std::fs::read_to_string(directory.join("server.log")).unwrap_or_default();
    assert!(responds.await, "the server does not respond: {}", log());
    clients.unwrap()
}

pub(crate) fn strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

/// A unique number.
fn number() -> u32 {
    static NUMBER: std::sync::atomic::AtomicU32 = std::sync::atomic::AtomicU32::new(0);
    NUMBER.fetch_add(1, std::sync::atomic::Ordering::Relaxed)
}

/// The kubelet's default: a PID namespace for each container.
pub(crate) fn container_pid_namespace() -> NamespaceOption {
    NamespaceOption {
        pid: NamespaceMode::Container.into(),
        ..NamespaceOption::default()
    }
}

/// A container that runs a shell script.
pub(crate) fn shell(script: &str) -> ContainerConfig {
    let number = number();
    ContainerConfig {
        metadata: Some(ContainerMetadata {
            name: format!("c{number}"),
            attempt: 0,
        }),
        image: Some(ImageSpec {
            image: IMAGE.to_owned(),
            ..ImageSpec::default()
        }),
        command: strings(&["sh", "-c", script]),
        linux: Some(LinuxContainerConfig {
            security_context: Some(LinuxContainerSecurityContext {
                namespace_options: Some(container_pid_namespace()),
                ..LinuxContainerSecurityContext::default()
            }),
            resources: None,
        }),
        log_path: format!("c{number}.log"),
        labels: HashMap::from([("app".to_owned(), "test".to_owned())]),
        ..ContainerConfig::default()
    }
}

/// A container with a security context.
pub(crate) fn secured(script: &str, mut context: LinuxContainerSecurityContext) -> ContainerConfig {
    let mut config = shell(script);
    context
        .namespace_options
        .get_or_insert_with(container_pid_namespace);
    config.linux = Some(LinuxContainerConfig {
        security_context: Some(context),
        resources: None,
    });
    config
}

/// Strips the CRI prefixes from a log.
pub(crate) fn messages(log: &str) -> String {
    let message = |line: &str| line.splitn(4, ' ').nth(3).unwrap().to_owned() + "\n";
    log.lines().map(message).collect()
}
