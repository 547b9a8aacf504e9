//! Pulls with a secret, against a mock runtime.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::fs;
use std::sync::Arc;

use proto::cri::image_service_server::{ImageService, ImageServiceServer};
use serde_json::json;
use tokio_stream::wrappers::UnixListenerStream;
use tonic::{Request, Response};

use super::*;

const NAME: &str = "registry.example/app:1";

/// The IDs of the one image that the node has, and of the one in the registry.
#[derive(Default)]
struct Runtime {
    present: Mutex<Option<String>>,
    remote: Mutex<String>,
    /// The bodies of the requests to the API server.
    events: Mutex<String>,
}

type RpcResult<T> = Result<Response<T>, Status>;

impl Runtime {
    fn image(&self) -> Option<cri::Image> {
        self.present.lock().clone().map(|id| cri::Image {
            id,
            ..cri::Image::default()
        })
    }
}

#[tonic::async_trait]
impl ImageService for Runtime {
    async fn list_images(
        &self,
        _: Request<cri::ListImagesRequest>,
    ) -> RpcResult<cri::ListImagesResponse> {
        let images = Vec::from_iter(self.image());
        Ok(Response::new(cri::ListImagesResponse { images }))
    }

    async fn image_status(
        &self,
        _: Request<cri::ImageStatusRequest>,
    ) -> RpcResult<cri::ImageStatusResponse> {
        Ok(Response::new(cri::ImageStatusResponse {
            image: self.image(),
            ..cri::ImageStatusResponse::default()
        }))
    }

    async fn pull_image(
        &self,
        _: Request<cri::PullImageRequest>,
    ) -> RpcResult<cri::PullImageResponse> {
        let image_ref = self.remote.lock().clone();
        *self.present.lock() = Some(image_ref.clone());
        Ok(Response::new(cri::PullImageResponse { image_ref }))
    }

    async fn remove_image(
        &self,
        _: Request<cri::RemoveImageRequest>,
    ) -> RpcResult<cri::RemoveImageResponse> {
        *self.present.lock() = None;
        Ok(Response::new(cri::RemoveImageResponse::default()))
    }

    async fn image_fs_info(
        &self,
        _: Request<cri::ImageFsInfoRequest>,
    ) -> RpcResult<cri::ImageFsInfoResponse> {
        Ok(Response::new(cri::ImageFsInfoResponse::default()))
    }
}

fn start(root: &Path, sockets: &Path, runtime: Arc<Runtime>) -> Images {
    // A URI cannot have the space that is in `root`.
    let socket = sockets.join("cri.sock");
    let incoming = UnixListenerStream::new(tokio::net::UnixListener::bind(&socket).unwrap());
    let service = ImageServiceServer::from_arc(runtime.clone());
    tokio::spawn(tonic::transport::Server::builder().serve_with_incoming(service, incoming));
    let accept = tower::service_fn(move |request: http::Request<kube::client::Body>| {
        let runtime = runtime.clone();
        async move {
            let body = request.into_body().collect_bytes().await.unwrap();
            runtime
                .events
                .lock()
                .push_str(&String::from_utf8_lossy(&body));
            Ok::<_, std::convert::Infallible>(http::Response::new(kube::client::Body::from(body)))
        }
    });
    let events = Recorder::start(kube::Client::new(accept, "default"), "node");
    Images::new(Cri::new(socket.to_str().unwrap()).unwrap(), events, root)
}

/// The ID of the image that a pod with this password gets, or the reason for which it waits.
async fn ensure(images: &Images, password: &str, policy: &str) -> Result<String, String> {
    let entry = json!({"username": "team", "password": password});
    ensure_with(images, password, entry, policy).await
}

async fn ensure_with(
    images: &Images,
    uid: &str,
    entry: serde_json::Value,
    policy: &str,
) -> Result<String, String> {
    let config = json!({"auths": {"registry.example": entry}});
    let data = k8s_openapi::ByteString(config.to_string().into_bytes());
    let secret = Secret {
        data: Some([(".dockerconfigjson".to_owned(), data)].into()),
        ..Secret::default()
    };
    let mut pod = Pod::default();
    pod.metadata.uid = Some(uid.to_owned());
    let request = ImageRequest {
        pod: &pod,
        member: None,
        image: NAME,
        policy: Some(policy),
        secrets: &[&secret],
        sandbox: &cri::PodSandboxConfig::default(),
    };
    let image = images.ensure(&request).await;
    image.map(|it| it.id).map_err(|it| it.failure.reason)
}

async fn pull_on_a_full_disk(root: &Path) {
    let runtime = Arc::new(Runtime::default());
    let sockets = tempfile::tempdir().unwrap();
    let images = start(root, sockets.path(), runtime.clone());
    *runtime.remote.lock() = "old".to_owned();
    assert_eq!(ensure(&images, "a", "Always").await.unwrap(), "old");
    fs::write(root.join("fill"), vec![1; 1 << 20]).unwrap_err();
    for (password, policy) in [("a", "Always"), ("b", "Always"), ("b", "Never")] {
        assert_eq!(ensure(&images, password, policy).await.unwrap(), "old");
    }
    let other = ensure(&images, "c", "Never").await;
    assert_eq!(other.unwrap_err(), "ErrImageNeverPull");

    // The first pull brings an image that cannot be recorded, and the second does not start.
    *runtime.remote.lock() = "new".to_owned();
    for password in ["a", "b"] {
        let pulled = ensure(&images, password, "Always").await;
        assert_eq!(pulled.unwrap_err(), "ErrImagePull");
        assert_eq!(runtime.image(), None);
    }

    fs::remove_file(root.join("fill")).unwrap();
    images.prune_records().await.unwrap();
    assert_eq!(images.access.allows("old", &[]).unwrap(), None);
}

#[test]
fn on_a_full_disk_a_secret_pulls_only_an_image_that_is_present() {
    crate::steps::volume::in_mount_namespace(|root| {
        let flags = rustix::mount::MountFlags::empty();
        rustix::mount::mount("tmpfs", root, "tmpfs", flags, c"size=64k").unwrap();
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let executor = builder.enable_all().build().unwrap();
        executor.block_on(pull_on_a_full_disk(root));
    });
}

#[tokio::test]
async fn an_unreadable_secret_gets_an_event_and_the_pull_goes_on() {
    let runtime = Arc::new(Runtime::default());
    let root = tempfile::tempdir().unwrap();
    let images = start(root.path(), root.path(), runtime.clone());
    *runtime.remote.lock() = "public".to_owned();
    let pulled = ensure_with(&images, "a", json!({"auth": "me:hunter2"}), "Always").await;
    assert_eq!(pulled.unwrap(), "public");
    let events = async || runtime.events.lock().clone();
    let has_warning = |events: &String| events.contains("InvalidImagePullSecret");
    let events = harness::wait_for_async("the Event", events, has_warning).await;
    assert!(events.contains("].auth must be the base64"), "{events}");
    assert!(!events.contains("hunter2"), "{events}");
}
