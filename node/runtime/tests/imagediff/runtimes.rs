//! containerd and this runtime, each with one pod in the test's network.

use std::fs;
use std::path::Path;
use std::process::{Child, Stdio};

use harness::Containerd;
use harness::wait_for_async;
use proto::cri::image_service_client::ImageServiceClient;
use proto::cri::runtime_service_client::RuntimeServiceClient;
use proto::cri::*;
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

pub(crate) struct Runtimes {
    pub(crate) real: Pod,
    pub(crate) ours: Pod,
    containerd: Containerd,
    server: Child,
}

pub(crate) struct Pod {
    cri: RuntimeServiceClient<Channel>,
    images: ImageServiceClient<Channel>,
    config: PodSandboxConfig,
    id: String,
    /// The name of its parent cgroup.
    group: String,
    /// The image that holds the base layer.
    previous: Option<ImageSpec>,
}

impl Runtimes {
    pub(crate) async fn start(directory: &Path) -> Self {
        let hosts = directory.join("certs.d");
        let mut containerd = Containerd::start(&directory.join("containerd")).unwrap();
        containerd.kill();
        let path = directory.join("containerd/config.toml");
        let section =
            format!("[plugins.\"io.containerd.grpc.v1.cri\".registry]\nconfig_path = {hosts:?}\n");
        fs::write(&path, fs::read_to_string(&path).unwrap() + &section).unwrap();
        containerd.launch().unwrap();

        let mut command = harness::runtime_command().unwrap();
        for (flag, name) in [
            ("--listen", "cri.sock"),
            ("--root", "root"),
            ("--state", "state"),
            ("--cni-conf-dir", "cni"),
            ("--registry-config-dir", "certs.d"),
        ] {
            command.arg(flag).arg(directory.join(name));
        }
        let endpoint = format!("unix://{}/cri.sock", directory.display());
        Self {
            server: command
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .unwrap(),
            real: Pod::start(containerd.endpoint(), directory).await,
            ours: Pod::start(endpoint, directory).await,
            containerd,
        }
    }

    pub(crate) async fn end(mut self) {
        self.real.end().await;
        self.ours.end().await;
        self.containerd.kill();
        self.server.kill().unwrap();
        self.server.wait().unwrap();
    }
}

impl Pod {
    /// Pulls an image and runs its command. Returns the output, or why it did not start.
    pub(crate) async fn run(
        &mut self,
        name: &str,
        auth: &AuthConfig,
        as_kubelet: bool,
    ) -> Result<Vec<String>, String> {
        let message = |error: Status| error.message().to_owned();
        let image = Some(ImageSpec {
            image: name.to_owned(),
            ..ImageSpec::default()
        });
        let request = PullImageRequest {
            image: image.clone(),
            auth: Some(auth.clone()),
            sandbox_config: None,
        };
        self.images.pull_image(request).await.map_err(message)?;
        let previous = std::mem::replace(&mut self.previous, image.clone());
        if previous.is_some() {
            let request = RemoveImageRequest { image: previous };
            self.images.remove_image(request).await.unwrap();
        }
        let mut security = LinuxContainerSecurityContext {
            namespace_options: Some(namespaces()),
            ..LinuxContainerSecurityContext::default()
        };
        if as_kubelet {
            let request = ImageStatusRequest {
                image: image.clone(),
                verbose: false,
            };
            let response = self.images.image_status(request).await.unwrap();
            let status = response.into_inner().image.unwrap();
            security.run_as_user = status.uid;
            security.run_as_username = status.username;
        }
        let config = ContainerConfig {
            metadata: Some(ContainerMetadata {
                name: "report".to_owned(),
                attempt: 0,
            }),
            image,
            log_path: name.replace('/', "-"),
            linux: Some(LinuxContainerConfig {
                security_context: Some(security),
                resources: None,
            }),
            ..ContainerConfig::default()
        };
        let request = CreateContainerRequest {
            pod_sandbox_id: self.id.clone(),
            config: Some(config),
            sandbox_config: Some(self.config.clone()),
        };
        let created = self.cri.create_container(request).await.map_err(message)?;
        let container_id = created.into_inner().container_id;
        let output = self.output(&container_id).await;
        let request = RemoveContainerRequest { container_id };
        self.cri.remove_container(request).await.unwrap();
        output.map_err(message)
    }

    async fn output(&mut self, id: &str) -> Result<Vec<String>, Status> {
        let request = StartContainerRequest {
            container_id: id.to_owned(),
        };
        self.cri.start_container(request).await?;
        let status = async || {
            let request = ContainerStatusRequest {
                container_id: id.to_owned(),
                verbose: false,
            };
            let response = self.cri.container_status(request).await.unwrap();
            response.into_inner().status.unwrap()
        };
        let has_exited = |it: &ContainerStatus| it.state() == ContainerState::ContainerExited;
        let path = wait_for_async(id, status, has_exited).await.log_path;
        let is_complete = |log: &String| log.ends_with("END\n");
        let log = wait_for_async(
            &path,
            async || fs::read_to_string(&path).unwrap(),
            is_complete,
        )
        .await;
        let message = |line: &str| line.splitn(4, ' ').last().unwrap().to_owned();
        Ok(log.lines().map(message).collect())
    }

    async fn start(endpoint: String, directory: &Path) -> Self {
        let channel = Endpoint::from_shared(endpoint).unwrap().connect_lazy();
        let mut cri = RuntimeServiceClient::new(channel.clone());
        let version = async || cri.version(VersionRequest::default()).await;
        wait_for_async("the runtime", version, Result::is_ok)
            .await
            .unwrap();
        let group = format!("pintle-test-{}", rand::random::<u32>());
        let logs = directory.join(&group);
        fs::create_dir(&logs).unwrap();
        let config = PodSandboxConfig {
            metadata: Some(PodSandboxMetadata {
                name: "images".to_owned(),
                uid: group.clone(),
                namespace: "default".to_owned(),
                attempt: 0,
            }),
            log_directory: logs.display().to_string(),
            linux: Some(LinuxPodSandboxConfig {
                cgroup_parent: format!("/{group}"),
                security_context: Some(LinuxSandboxSecurityContext {
                    namespace_options: Some(namespaces()),
                    ..LinuxSandboxSecurityContext::default()
                }),
                ..LinuxPodSandboxConfig::default()
            }),
            ..PodSandboxConfig::default()
        };
        let request = RunPodSandboxRequest {
            config: Some(config.clone()),
            runtime_handler: String::new(),
        };
        let response = cri.run_pod_sandbox(request).await.unwrap();
        Self {
            id: response.into_inner().pod_sandbox_id,
            images: ImageServiceClient::new(channel),
            cri,
            config,
            group,
            previous: None,
        }
    }

    async fn end(mut self) {
        let request = RemovePodSandboxRequest {
            pod_sandbox_id: self.id,
        };
        self.cri.remove_pod_sandbox(request).await.unwrap();
        let root = Path::new("/sys/fs/cgroup");
        let hierarchies = fs::read_dir(root).unwrap().map(|it| it.unwrap().path());
        for hierarchy in hierarchies.chain([root.to_owned()]) {
            // Only some of them have it.
            let _ = fs::remove_dir(hierarchy.join(&self.group));
        }
    }
}

fn namespaces() -> NamespaceOption {
    NamespaceOption {
        network: NamespaceMode::Node.into(),
        pid: NamespaceMode::Container.into(),
        ..NamespaceOption::default()
    }
}
