//! The embedded container runtime: a CRI v1 server built on overlayfs, namespaces and cgroups.
//!
//! ```text
//! kubelet, crictl ── CRI ──▶ server ── one socket for each pod ──▶ shim ── starts ──▶ init, which becomes
//!                            image, network    pods outlive it      namespaces, logs   the container's program
//! ```
//!
//! - `server` handles CRI calls, tracks the on-disk state, and never starts a container itself;
//! - `plan` builds a container's spec from the kubelet's request and the image config;
//! - `shim` is a small process for each pod; `init` sets up each container process before `exec`;
//! - `handlers` selects the runtime of a pod, and `oci` configures an external one, such as runc or gVisor;
//! - `image` pulls and stores images; `network` connects pods to the network.
//!
//! Server, shim and init are one binary, which re-executes itself with a hidden subcommand
//! ([`shim::ROLE`]); a program that embeds the server must dispatch that subcommand to [`shim::run`].

// Modules by layer, from the top. They have no cycles, and none imports from a layer above its own.

// The command and the CRI server.
mod clear;
mod handlers;
mod panics;
pub mod run;
mod server;

// The child processes.
pub mod confine;
mod init;
pub mod shim;

// Container specs, and the protocol that carries them.
mod apparmor;
mod cdi;
mod message;
mod oci;
mod plan;
mod seccomp;

// The host's resources.
mod cgroup;
pub mod image;
pub mod network;

// Basic types and utilities.
mod id;
mod mode;
mod pause_program;
mod rootless;
mod spec;
mod stream;
mod text;

pub use clear::clear;
pub(crate) use handlers::HandlerError;
pub use handlers::Handlers;
pub use server::outdated::outdated_pods;
pub use server::ownership::{end_shims, forget_foreign_pods};

use std::fs;
use std::io;
use std::path::PathBuf;

use proto::archives::archives_server::ArchivesServer;
use proto::cri::image_service_server::ImageServiceServer;
use proto::cri::runtime_service_server::RuntimeServiceServer;
use tokio::net::UnixListener;
use tokio_util::sync::CancellationToken;

/// The runtime's settings.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The socket that CRI is served on.
    pub listen: PathBuf,
    /// The directory for images, writable layers and their metadata.
    pub root: PathBuf,
    /// The directory for state that does not survive a reboot.
    pub state: PathBuf,
    /// The settings of the image store.
    pub images: image::Settings,
    /// Image archives to import before serving.
    pub import: Vec<PathBuf>,
    /// The settings of the pod network.
    pub network: network::Settings,
    /// The runtime handlers of RuntimeClasses.
    pub handlers: Handlers,
    /// The shim binary, if it is not the current executable.
    pub program: Option<PathBuf>,
}

impl Settings {
    /// The default settings, with this socket and these directories.
    #[must_use]
    pub fn new(listen: PathBuf, root: PathBuf, state: PathBuf) -> Self {
        Self {
            network: network::Settings::new(root.join("network")),
            images: image::Settings::default(),
            import: Vec::new(),
            handlers: Handlers::default(),
            program: None,
            listen,
            root,
            state,
        }
    }
}

/// Why the runtime failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Opening the image store failed.
    #[error("failed to open the image store: {0}")]
    Images(#[from] image::Error),
    /// Initializing the pod network failed.
    #[error("failed to initialize the pod network: {0}")]
    Network(#[from] network::Error),
    /// Recovering pods and containers failed.
    #[error("failed to read pods and containers: {0}")]
    Containers(String),
    /// Binding a socket failed.
    #[error("failed to listen on {path}: {source}")]
    Listen {
        /// The socket's path.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The gRPC server failed.
    #[error("failed to serve: {0}")]
    Serve(#[from] tonic::transport::Error),
}

/// Serves CRI until `stop` is cancelled. Pods keep running, and the next server recovers them.
///
/// # Errors
///
/// If the state on disk cannot be read, or the socket cannot be bound.
pub async fn serve(settings: Settings, stop: CancellationToken) -> Result<(), Error> {
    if let Some(registries) = &settings.images.registries {
        image::check_registries(registries).log();
    }
    let images = settings.root.join("images");
    let images = image::Images::open(&images, settings.images.clone()).await?;
    for archive in &settings.import {
        let names = images.import(archive).await?;
        tracing::info!(archive = %archive.display(), ?names, "imported images");
    }
    let network = network::Network::open(settings.network.clone()).await?;
    let runtime = server::Runtime::open(&settings, images.clone(), network)
        .await
        .map_err(|error| Error::Containers(error.to_string()))?;
    let streams = runtime.serve_streams().await;
    streams.map_err(|source| Error::Listen {
        path: "127.0.0.1".into(),
        source,
    })?;
    let listener = listen(&settings.listen).map_err(|source| Error::Listen {
        path: settings.listen.clone(),
        source,
    })?;
    tracing::info!(listen = %settings.listen.display(), "serving CRI");
    let images = image::Service::new(images);
    let incoming = futures::stream::unfold(listener, |listener| async {
        let (connection, _) = osutil::open_files::accept("CRI", || listener.accept()).await;
        Some((Ok::<_, io::Error>(connection), listener))
    });
    tonic::transport::Server::builder()
        // A kubelet that stops cancels all its calls at once.
        .http2_max_pending_accept_reset_streams(Some(usize::MAX))
        .layer(tower::layer::layer_fn(panics::contain))
        .add_service(
            RuntimeServiceServer::new(server::Service(runtime, stop.clone()))
                .max_decoding_message_size(REQUEST_BYTES_MAX),
        )
        .add_service(ImageServiceServer::new(images.clone()))
        .add_service(ArchivesServer::new(images))
        .serve_with_incoming_shutdown(Box::pin(incoming), stop.cancelled_owned())
        .await?;
    Ok(())
}

/// The size of a CRI request, as in containerd.
const REQUEST_BYTES_MAX: usize = 16 << 20;

/// Binds the socket, replacing a stale one from a previous server.
fn listen(path: &PathBuf) -> io::Result<UnixListener> {
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory)?;
    }
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let listener = UnixListener::bind(path)?;
    fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(0o660))?;
    Ok(listener)
}
