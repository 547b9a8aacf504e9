//! The Registration service on `device-plugins/kubelet.sock`, and the device lists of the plugins that use it.

use std::fs;
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{DirBuilderExt as _, FileTypeExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use h2_authority::Lenient;
use hyper::server::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::service::TowerToHyperService;
use pluginapi::device::registration_server::{Registration, RegistrationServer};
use pluginapi::device::{Empty, KUBELET_SOCKET, RegisterRequest, VERSION};
use tokio::net::UnixListener;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use super::inventory::{Devices, Outage, Resource};
use super::plugin::Plugin;
use super::{DeviceManager, Error};
use crate::base::resources::is_extended;

/// Registrations of further resource names are refused.
const RESOURCES_MAX: usize = 256;
const REQUEST_BYTES_MAX: usize = 4096;
const STREAMS_MAX: u32 = 16;

/// Accepts plugins for as long as it is polled. `warn` gets a message for each one that fails.
pub(crate) async fn serve(
    manager: &Arc<DeviceManager>,
    root_dir: &Path,
    warn: impl Fn(String) + Send + Sync + 'static,
) {
    let path = root_dir.join("device-plugins");
    let (directory, listener) = match listen(&path) {
        Ok(opened) => opened,
        Err(error) => {
            tracing::warn!(path = %path.display(), %error, "failed to listen for device plugins");
            return std::future::pending().await;
        }
    };
    let stop = CancellationToken::new();
    let _guard = stop.clone().drop_guard();
    let registrar = Registrar {
        manager: manager.clone(),
        directory,
        warn: Arc::new(warn),
        stop: stop.clone(),
    };
    let service = RegistrationServer::new(registrar).max_decoding_message_size(REQUEST_BYTES_MAX);
    loop {
        let (socket, _) = osutil::open_files::accept(KUBELET_SOCKET, || listener.accept()).await;
        let socket = TokioIo::new(Lenient::new(socket, bytes::BytesMut::new()));
        let connection = http2::Builder::new(TokioExecutor::new())
            .max_concurrent_streams(STREAMS_MAX)
            .serve_connection(socket, TowerToHyperService::new(service.clone()));
        tokio::spawn(stop.clone().run_until_cancelled_owned(connection));
    }
}

/// The open socket directory. Paths through its descriptor fit into a socket address however long its own path is.
struct Directory(fs::File);

impl Directory {
    fn socket(&self, name: &str) -> PathBuf {
        format!("/proc/self/fd/{}/{name}", self.0.as_raw_fd()).into()
    }
}

fn listen(path: &Path) -> io::Result<(Directory, UnixListener)> {
    let mut builder = fs::DirBuilder::new();
    builder.recursive(true).mode(0o750).create(path)?;
    // A plugin registers again when its socket is removed, or when the kubelet's is created.
    for entry in fs::read_dir(path)?.flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_socket())
            && let Err(error) = fs::remove_file(entry.path())
            && error.kind() != io::ErrorKind::NotFound
        {
            return Err(error);
        }
    }
    let directory = Directory(fs::File::open(path)?);
    let listener = UnixListener::bind(directory.socket(KUBELET_SOCKET))?;
    Ok((directory, listener))
}

struct Registrar {
    manager: Arc<DeviceManager>,
    directory: Directory,
    warn: Arc<dyn Fn(String) + Send + Sync>,
    stop: CancellationToken,
}

#[tonic::async_trait]
impl Registration for Registrar {
    async fn register(&self, request: Request<RegisterRequest>) -> Result<Response<Empty>, Status> {
        let request = request.into_inner();
        self.connect(&request).await.map_err(|cause| {
            let name = &request.resource_name;
            (self.warn)(format!(
                "Device plugin of {name} failed to register: {cause}"
            ));
            Status::unknown(cause.to_string())
        })?;
        Ok(Response::new(Empty {}))
    }
}

impl Registrar {
    async fn connect(&self, request: &RegisterRequest) -> Result<(), Error> {
        validate(request)?;
        let (name, endpoint) = (request.resource_name.clone(), &request.endpoint);
        let plugin = Plugin::connect(&self.directory.socket(endpoint)).await;
        let plugin = plugin.map_err(|cause| Error::Connect(endpoint.clone(), cause))?;
        self.manager.attach(&name, &plugin)?;
        tracing::info!(resource = name, endpoint, "device plugin registered");
        let (manager, warn) = (self.manager.clone(), self.warn.clone());
        let watch = async move {
            let update = |devices| manager.update(&name, &plugin, Ok(devices));
            if let Some(cause) = plugin
                .replaced
                .run_until_cancelled(plugin.watch(update))
                .await
            {
                manager.update(&name, &plugin, Err(&cause));
                warn(format!("Device plugin of {name} disconnected: {cause}"));
            }
        };
        tokio::spawn(self.stop.clone().run_until_cancelled_owned(watch));
        Ok(())
    }
}

pub(super) fn validate(request: &RegisterRequest) -> Result<(), Error> {
    let (version, name) = (&request.version, &request.resource_name);
    if version != VERSION {
        return Err(Error::Version(version.clone(), VERSION));
    }
    // The API server would reject the node's status with any other name in it.
    let quota_name = format!("requests.{name}");
    if !is_extended(name)
        || name.starts_with("requests.")
        || !api::validate::name::qualified(&quota_name).is_empty()
    {
        return Err(Error::ResourceName(name.clone()));
    }
    let endpoint = &request.endpoint;
    if ["", ".", "..", KUBELET_SOCKET].contains(&endpoint.as_str())
        || endpoint.split('/').any(|part| part == "..")
    {
        return Err(Error::Endpoint(endpoint.clone()));
    }
    Ok(())
}

impl DeviceManager {
    /// Sets a resource's plugin, replacing any earlier one.
    fn attach(&self, name: &str, plugin: &Plugin) -> Result<(), Error> {
        let mut inventory = self.inventory.lock();
        if inventory.resources.len() >= RESOURCES_MAX && !inventory.resources.contains_key(name) {
            return Err(Error::TooManyResources(RESOURCES_MAX));
        }
        let resource = inventory.resources.entry(name.to_owned());
        let resource = resource.or_insert_with(|| Resource::new(0));
        resource.devices = None;
        if let Ok(old) = std::mem::replace(&mut resource.plugin, Ok(plugin.clone())) {
            old.replaced.cancel();
        }
        Ok(())
    }

    /// Records a plugin's device list, or why it disconnected.
    fn update(&self, name: &str, plugin: &Plugin, devices: Result<Devices, &str>) {
        let mut inventory = self.inventory.lock();
        let resource = inventory.resources.get_mut(name);
        let Some(resource) = resource.filter(|_| !plugin.replaced.is_cancelled()) else {
            return;
        };
        match devices {
            Ok(devices) if resource.devices.as_ref() == Some(&devices) => return,
            Ok(devices) => {
                let capacity = devices.len();
                resource.devices = Some(devices);
                if std::mem::replace(&mut resource.capacity, capacity) != capacity {
                    self.save_or_warn(&inventory);
                }
            }
            Err(cause) => {
                resource.devices = None;
                resource.plugin = Err(Outage::new(cause));
            }
        }
        inventory.wake_holders(name);
        self.changed.send_replace(());
    }
}
