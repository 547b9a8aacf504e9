//! The CRI `ImageService` implementation. Responses to the kubelet follow containerd's.

use std::collections::HashMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use proto::cri::image_service_server::ImageService;
use proto::cri::{
    FilesystemIdentifier, FilesystemUsage, Image, ImageFsInfoRequest, ImageFsInfoResponse,
    ImageSpec, ImageStatusRequest, ImageStatusResponse, Int64Value, ListImagesRequest,
    ListImagesResponse, PullImageRequest, PullImageResponse, RemoveImageRequest,
    RemoveImageResponse, UInt64Value,
};
use tonic::metadata::MetadataValue;
use tonic::{Request, Response, Status};

use super::reference::{Reference, is_digest};
use super::registry::Failure;
use super::table::ImageRecord;
use super::{Error, Images, Listed, Progress};

/// How long the complete layers of a failed pull are kept for the next attempt: longer than the kubelet's backoff.
const KEEP_LEFTOVERS: Duration = Duration::from_secs(600);
/// The metadata of a failed pull that tells the kubelet whether the registry denied access. CRI has no code for that.
const DENIED_METADATA: &str = "pintle-pull-denied";

/// Serves [`Images`] to a kubelet; to be wrapped into `ImageServiceServer`.
///
/// It must run in the process that runs containers, since it garbage collects unused images.
#[derive(Clone, Debug)]
pub(crate) struct Service {
    pub(super) images: Images,
}

/// Frees what a failed or cancelled pull has left, some time after it is dropped.
struct Leftovers {
    images: Images,
    /// `None` once the pull has succeeded.
    keep: Option<Duration>,
}

impl Drop for Leftovers {
    fn drop(&mut self) {
        let (Some(keep), Ok(runtime)) = (self.keep, tokio::runtime::Handle::try_current()) else {
            return;
        };
        if self.images.inner.pending_layers.lock().is_empty() {
            return;
        }
        let images = self.images.clone();
        runtime.spawn(async move {
            tokio::time::sleep(keep).await;
            if let Err(error) = images.collect().await {
                tracing::warn!(%error, "failed to remove the layers of a failed image pull");
            }
        });
    }
}

impl Service {
    /// Creates the service on top of an image store.
    #[must_use]
    pub(crate) fn new(images: Images) -> Self {
        Self { images }
    }

    fn describe(&self, listed: Listed) -> Image {
        let user = self
            .images
            .find(&listed.id)
            .map(|image| image.config.user.clone());
        let (uid, username) = user_of(&user.unwrap_or_default());
        let pinned = &self.images.inner.settings.pinned;
        let pinned = pinned
            .iter()
            .filter_map(|name| Reference::parse(name).ok())
            .any(|name| listed.names.contains(&name.to_string()));
        let table = self.images.inner.store.table();
        let record = table
            .resolve(&listed.id)
            .and_then(|id| table.images.get(id));
        let pinned = pinned || record.is_some_and(ImageRecord::is_pinned);
        let (repo_digests, repo_tags) = listed.names.into_iter().partition(|n| is_digest(n));
        Image {
            id: listed.id,
            repo_tags,
            repo_digests,
            size: listed.size,
            uid,
            username,
            spec: None,
            pinned,
        }
    }

    /// Looks up an image by its CRI spec.
    fn look_up(&self, spec: &ImageSpec) -> Option<Listed> {
        let table = self.images.inner.store.table();
        let id = table.resolve(&spec.image)?.as_str();
        // An image that failed to load counts as absent, not as one without a user.
        self.images.find(id)?;
        self.images.list().into_iter().find(|image| image.id == id)
    }

    /// The verbose info that `crictl inspecti` shows.
    async fn info(&self, id: &str) -> Result<HashMap<String, String>, Error> {
        let config = self.images.raw_config(id).await?;
        let info = format!(r#"{{"imageSpec":{config}}}"#);
        Ok(HashMap::from([("info".to_owned(), info)]))
    }
}

#[tonic::async_trait]
impl ImageService for Service {
    async fn list_images(
        &self,
        request: Request<ListImagesRequest>,
    ) -> Result<Response<ListImagesResponse>, Status> {
        let filter = request.into_inner().filter.and_then(|filter| filter.image);
        let images = match filter.filter(|spec| !spec.image.is_empty()) {
            Some(spec) => self.look_up(&spec).into_iter().collect(),
            None => self.images.list(),
        };
        let images = images.into_iter().map(|image| self.describe(image));
        Ok(Response::new(ListImagesResponse {
            images: images.collect(),
        }))
    }

    async fn image_status(
        &self,
        request: Request<ImageStatusRequest>,
    ) -> Result<Response<ImageStatusResponse>, Status> {
        let request = request.into_inner();
        let spec = request.image.unwrap_or_default();
        // A pod with the pull policy `Never` asks in no other way.
        self.images.own(&spec.image).await.map_err(status)?;
        // An unknown image is an empty response, not an error.
        let listed = self.look_up(&spec);
        let mut info = HashMap::new();
        if request.verbose {
            if let Some(listed) = &listed {
                info = self.info(&listed.id).await.map_err(status)?;
            }
            let progress = self.images.inner.pulls.progress(&spec.image);
            info.extend(progress.into_iter().flat_map(Progress::to_info));
        }
        Ok(Response::new(ImageStatusResponse {
            image: listed.map(|listed| self.describe(listed)),
            info,
        }))
    }

    async fn pull_image(
        &self,
        request: Request<PullImageRequest>,
    ) -> Result<Response<PullImageResponse>, Status> {
        let request = request.into_inner();
        let reference = request.image.unwrap_or_default().image;
        let auth = request.auth.unwrap_or_default();
        let mut leftovers = Leftovers {
            images: self.images.clone(),
            keep: Some(KEEP_LEFTOVERS),
        };
        let pulled = self.images.try_pull(&reference, &auth).await;
        match &pulled {
            Ok(_) => leftovers.keep = None,
            Err(failure) if failure.error.is_disk_full() => leftovers.keep = Some(Duration::ZERO),
            Err(_) => {}
        }
        drop(leftovers);
        let image_ref = pulled.map_err(pull_status)?;
        Ok(Response::new(PullImageResponse { image_ref }))
    }

    async fn remove_image(
        &self,
        request: Request<RemoveImageRequest>,
    ) -> Result<Response<RemoveImageResponse>, Status> {
        let image = request.into_inner().image.unwrap_or_default().image;
        if self.images.remove(&image).await.map_err(status)? {
            self.images.collect().await.map_err(status)?;
        }
        Ok(Response::new(Default::default()))
    }

    async fn image_fs_info(
        &self,
        _request: Request<ImageFsInfoRequest>,
    ) -> Result<Response<ImageFsInfoResponse>, Status> {
        let store = &self.images.inner.store;
        let table = store.table();
        // Another process may have marked images as removed; only this one knows whether they are in use.
        if table.images.values().any(|image| image.removed) {
            self.images.collect().await.map_err(status)?;
        }
        let layers = store.table();
        let layers = layers.layers.values();
        let (bytes, inodes) = layers.fold((0, 0), |(bytes, inodes), layer| {
            (bytes + layer.bytes, inodes + layer.inodes)
        });
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let usage = FilesystemUsage {
            timestamp: now.map_or(0, |now| i64::try_from(now.as_nanos()).unwrap_or(i64::MAX)),
            fs_id: Some(FilesystemIdentifier {
                mountpoint: store.root().display().to_string(),
            }),
            used_bytes: Some(UInt64Value { value: bytes }),
            inodes_used: Some(UInt64Value { value: inodes }),
        };
        Ok(Response::new(ImageFsInfoResponse {
            image_filesystems: vec![usage.clone()],
            container_filesystems: vec![usage],
        }))
    }
}

/// An image's user as a UID or a name. An empty user, which means root, yields neither.
fn user_of(user: &str) -> (Option<Int64Value>, String) {
    let user = user.split(':').next().unwrap_or_default();
    match user.parse() {
        Ok(value) => (Some(Int64Value { value }), String::new()),
        Err(_) => (None, user.to_owned()),
    }
}

fn pull_status(failure: Failure) -> Status {
    let denied = if failure.is_denied() { "true" } else { "false" };
    let mut status = status(failure.error);
    status
        .metadata_mut()
        .insert(DENIED_METADATA, MetadataValue::from_static(denied));
    status
}

fn status(error: Error) -> Status {
    if error.is_not_found() {
        Status::not_found(error.to_string())
    } else if let Error::Reference { .. } = error {
        Status::invalid_argument(error.to_string())
    } else {
        Status::unknown(error.to_string())
    }
}
