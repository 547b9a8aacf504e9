//! The image manager: pulls images according to `imagePullPolicy`, with pull secrets and backoff (`ImagePullBackOff`).
//!
//! Source of rules and texts: Kubernetes, `pkg/kubelet/images`.

mod access;
pub mod docker_config;
mod exec;
mod keyring;
mod provider;
#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::path::Path;
use std::time::{Duration, Instant};

use api::image::Name;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Pod, Secret};
use parking_lot::Mutex;
use proto::cri;
use reconcile::events::EventType;
use tonic::Status;

use crate::base::back_off::BackOffs;
use crate::base::credential_providers::Provider;
use crate::base::pod::{Member, PodExt};
use crate::base::worker_state::Failure;
use crate::host::cri::{Cri, image};
use crate::host::events::Recorder;
use crate::rules::security::ImageUser;
use access::Access;
use docker_config::{DockerConfig, is_denied};
use provider::Plugin;

/// The maximum image pull backoff.
const MAX_BACKOFF: Duration = Duration::from_secs(300);

/// The image manager: looks up and pulls the node's images.
#[derive(Debug)]
pub(crate) struct Images {
    cri: Cri,
    events: Recorder,
    logins: DockerConfig,
    plugins: Vec<Plugin>,
    access: Access,
    backoffs: Mutex<PullBackoffs>,
}

#[derive(Debug)]
struct PullBackoffs {
    back_offs: BackOffs,
    /// Why the last pull failed.
    causes: HashMap<String, String>,
}

/// An image that is present on the node.
#[derive(Clone, Debug)]
pub(crate) struct PulledImage {
    /// The runtime's reference to it.
    pub(crate) id: String,
    /// Its default user.
    pub(crate) user: ImageUser,
}

/// Why an image is unavailable, and when to retry.
#[derive(Clone, Debug)]
pub(crate) struct ImageError {
    /// The waiting reason and message for the container's status.
    pub(crate) failure: Failure,
    /// The earliest time for a retry.
    pub(crate) retry: Option<Timestamp>,
}

/// The pod and container that need an image.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ImageRequest<'a> {
    /// The pod that needs the image.
    pub(crate) pod: &'a Pod,
    /// The container; `None` for an image volume.
    pub(crate) member: Option<&'a Member<'a>>,
    /// The image name in the pod's spec.
    pub(crate) image: &'a str,
    /// `Always`, `IfNotPresent` or `Never`.
    pub(crate) policy: Option<&'a str>,
    /// The pod's `imagePullSecrets`.
    pub(crate) secrets: &'a [&'a Secret],
    /// The config of the pod's sandbox.
    pub(crate) sandbox: &'a cri::PodSandboxConfig,
}

impl Images {
    /// Images at a runtime. `root_dir` may hold registry credentials.
    #[must_use]
    pub(crate) fn new(cri: Cri, events: Recorder, root_dir: &Path) -> Self {
        Self {
            logins: DockerConfig::of_kubelet(root_dir),
            plugins: Vec::new(),
            access: Access::new(root_dir),
            cri,
            events,
            backoffs: Mutex::new(PullBackoffs {
                back_offs: BackOffs::new(MAX_BACKOFF),
                causes: HashMap::new(),
            }),
        }
    }

    /// Adds credential providers, which are tried after the node's logins.
    pub(crate) fn with_providers(mut self, providers: &[Provider]) -> Self {
        self.plugins
            .extend(providers.iter().cloned().map(Plugin::new));
        self
    }

    /// Finds an image or pulls it.
    ///
    /// # Errors
    ///
    /// If the image is absent and cannot be pulled.
    pub(crate) async fn ensure(
        &self,
        request: &ImageRequest<'_>,
    ) -> Result<PulledImage, ImageError> {
        let written = request.image;
        let name = Name::parse(written).map_err(|error| {
            let cause = format!("couldn't parse image name {written:?}: {error}");
            let message = format!("Failed to apply default image tag {written:?}: {cause}");
            self.record_event(request, EventType::Warning, "InspectFailed", &message);
            missing("InvalidImageName", message)
        })?;
        let full_name = match name.tag.or(name.digest) {
            Some(_) => written.to_owned(),
            None => format!("{written}:latest"),
        };
        let existing = self
            .accessible(request, &full_name)
            .await
            .map_err(|error| {
                let text = text(&error);
                let message = format!("Failed to inspect image {:?}: {text}", request.image);
                self.record_event(request, EventType::Warning, "InspectFailed", &message);
                missing("ImageInspectError", message)
            })?;
        let default = if full_name.ends_with(":latest") {
            "Always"
        } else {
            "IfNotPresent"
        };
        let policy = request.policy.unwrap_or(default);
        match existing {
            Some(existing) if policy != "Always" => {
                let message = format!(
                    "Container image {:?} already present on machine and can be accessed by the pod",
                    request.image
                );
                self.record_event(request, EventType::Normal, "Pulled", &message);
                Ok(present(&existing))
            }
            None if policy == "Never" => {
                self.report_unreadable_secrets(request, &full_name);
                let message = format!(
                    "Container image {:?} is not present with pull policy of Never",
                    request.image
                );
                self.record_event(request, EventType::Warning, "ErrImageNeverPull", &message);
                Err(missing("ErrImageNeverPull", message))
            }
            _ => self.pull(request, &full_name).await,
        }
    }

    /// The image on the node, if there is one that the pod may use without pulling it.
    async fn accessible(
        &self,
        request: &ImageRequest<'_>,
        full_name: &str,
    ) -> Result<Option<cri::Image>, Status> {
        let Some(image) = self.cri.image(full_name).await? else {
            return Ok(None);
        };
        // It was imported by an administrator.
        if image.pinned {
            return Ok(Some(image));
        }
        // In this order, since a pull is recorded before its intent is removed.
        let unfinished = self.access.unfinished()?;
        let credentials = keyring::find(full_name, request.secrets);
        if let Some(is_allowed) = self.access.allows(&image.id, &credentials)? {
            return Ok(is_allowed.then_some(image));
        }
        for name in unfinished {
            if self
                .cri
                .image(&name)
                .await?
                .is_some_and(|it| it.id == image.id)
            {
                return Ok(None);
            }
        }
        Ok(Some(image))
    }

    async fn pull(
        &self,
        request: &ImageRequest<'_>,
        full_name: &str,
    ) -> Result<PulledImage, ImageError> {
        let key = format!("{}_{full_name}", request.pod.uid());
        if let Some((until, cause)) = self.active_backoff(&key) {
            let message = format!("Back-off pulling image {:?}", request.image);
            self.record_event(request, EventType::Normal, "BackOff", &message);
            return Err(ImageError {
                failure: Failure::new("ImagePullBackOff", format!("{message}: {cause}")),
                retry: Some(until),
            });
        }
        self.report_unreadable_secrets(request, full_name);
        let message = format!("Pulling image {:?}", request.image);
        self.record_event(request, EventType::Normal, "Pulling", &message);
        let started_at = Instant::now();
        match self.try_all(request, full_name).await {
            Ok(existing) => {
                self.forget(&key);
                let elapsed = Duration::from_millis(
                    u64::try_from(started_at.elapsed().as_millis()).unwrap_or(u64::MAX),
                );
                let message = format!(
                    "Successfully pulled image {:?} in {elapsed:?} ({elapsed:?} including waiting). Image size: {} bytes.",
                    request.image, existing.size
                );
                self.record_event(request, EventType::Normal, "Pulled", &message);
                Ok(present(&existing))
            }
            Err(error) => {
                let text = text(&error);
                let message = format!("Failed to pull image {:?}: {text}", request.image);
                self.record_event(request, EventType::Warning, "Failed", &message);
                self.count(&key, &text);
                Err(missing("ErrImagePull", text))
            }
        }
    }

    fn report_unreadable_secrets(&self, request: &ImageRequest<'_>, full_name: &str) {
        for secret in request.secrets {
            if let Err(error) = keyring::check(full_name, secret) {
                let name = secret.metadata.name.as_deref().unwrap_or_default();
                let message = format!("Failed to read image pull secret {name:?}: {error}");
                self.record_event(
                    request,
                    EventType::Warning,
                    "InvalidImagePullSecret",
                    &message,
                );
            }
        }
    }

    /// Tries the pod's pull secrets, and then the node's logins. Records which credentials give access to the image.
    async fn try_all(
        &self,
        request: &ImageRequest<'_>,
        full_name: &str,
    ) -> Result<cri::Image, Status> {
        let mut last = None;
        for auth in keyring::find(full_name, request.secrets) {
            match self.try_secret(request, full_name, &auth).await? {
                Ok(image) => return Ok(image),
                Err(error) => last = Some(error),
            }
        }
        let image = self.try_logins(request, full_name, last).await?;
        self.access.grant(&image.id, None)?;
        Ok(image)
    }

    /// Pulls with one pull secret. The inner error is the pull's.
    async fn try_secret(
        &self,
        image_request: &ImageRequest<'_>,
        full_name: &str,
        auth: &cri::AuthConfig,
    ) -> Result<Result<cri::Image, Status>, Status> {
        let anonymous = ImageRequest {
            secrets: &[],
            ..*image_request
        };
        let public = self.accessible(&anonymous, full_name).await?;
        let present = self.cri.image(full_name).await?;
        let pull = self.access.begin(full_name);
        // Without a pull intent on disk, a pull may only confirm the credentials for an image that is already present.
        if let (Some(error), None) = (&pull.intent_error, &present) {
            let status = Status::internal(format!("failed to record the pull: {error}"));
            pull.finish();
            return Err(status);
        }
        let pulled = self
            .try_one(image_request, full_name, Some(auth.clone()))
            .await;
        // An image that all pods could use stays theirs.
        if let Ok(new) = &pulled
            && public.is_none_or(|it| it.id != new.id)
            && let Err(error) = self.access.grant(&new.id, Some(auth))
        {
            if pull.intent_error.is_none() || present.is_some_and(|it| it.id == new.id) {
                // The pull intent remains, and keeps the image private.
                return Ok(pulled);
            }
            // The name has moved to another image, which after a restart would be for all pods.
            let image = Some(image(&new.id));
            let request = cri::RemoveImageRequest { image };
            self.cri.images().remove_image(request).await?;
            return Err(Status::internal(format!(
                "failed to record the pull: {error}"
            )));
        }
        pull.finish();
        Ok(pulled)
    }

    /// Removes the pull records of images that have left the node.
    ///
    /// # Errors
    ///
    /// The runtime's or the disk's.
    pub(crate) async fn prune_records(&self) -> Result<(), Status> {
        let seen = self.access.generation();
        let mut abandoned = Vec::new();
        for name in self.access.abandoned()? {
            let id = self.cri.image(&name).await?.map(|image| image.id);
            abandoned.push((name, id));
        }
        let request = cri::ListImagesRequest::default();
        let images = self.cri.images().list_images(request).await?.into_inner();
        let present: Vec<String> = images.images.into_iter().map(|image| image.id).collect();
        Ok(self.access.prune(seen, &present, &abandoned)?)
    }

    /// Pulls as every pod of the node may. `last` is the error of the pod's last pull secret.
    async fn try_logins(
        &self,
        request: &ImageRequest<'_>,
        full_name: &str,
        mut last: Option<Status>,
    ) -> Result<cri::Image, Status> {
        let has_secrets = last.is_some();
        let mut logins = self.logins.credentials(full_name).await;
        for plugin in &self.plugins {
            plugin.add_credentials(full_name, &mut logins).await;
        }
        for auth in logins.auths {
            match self.try_one(request, full_name, Some(auth)).await {
                Ok(image) => return Ok(image),
                Err(error) => last = Some(error),
            }
        }
        let pulled = match last {
            None => self.try_one(request, full_name, None).await,
            // An expired login on the node must not block public images.
            Some(error) if !has_secrets && is_denied(&error) => {
                self.try_one(request, full_name, None).await.or(Err(error))
            }
            Some(error) => Err(error),
        };
        pulled.map_err(|error| match logins.error {
            Some(cause) if is_denied(&error) => {
                Status::new(error.code(), format!("{} ({cause})", error.message()))
            }
            _ => error,
        })
    }

    async fn try_one(
        &self,
        image_request: &ImageRequest<'_>,
        full_name: &str,
        auth: Option<cri::AuthConfig>,
    ) -> Result<cri::Image, Status> {
        let request = cri::PullImageRequest {
            image: Some(image(full_name)),
            auth,
            sandbox_config: Some(image_request.sandbox.clone()),
        };
        let started = std::time::Instant::now();
        let response = self.cri.images().pull_image(request).await;
        crate::base::metrics::runtime_called("pull_image", started, response.is_err());
        let response = response?;
        let existing = self.cri.image(&response.into_inner().image_ref).await?;
        existing.ok_or_else(|| Status::not_found("image not found after pull"))
    }

    fn active_backoff(&self, key: &str) -> Option<(Timestamp, String)> {
        let backoffs = self.backoffs.lock();
        let (_, until) = backoffs
            .back_offs
            .waits_since_failure(key, Timestamp::now())?;
        Some((until, backoffs.causes.get(key).cloned().unwrap_or_default()))
    }

    fn count(&self, key: &str, cause: &str) {
        let now = Timestamp::now();
        let mut backoffs = self.backoffs.lock();
        // A pod that is deleted while its pull fails leaves its key.
        for expired in backoffs.back_offs.remove_expired(now) {
            backoffs.causes.remove(&expired);
        }
        backoffs.back_offs.count(key, now, now);
        let cause = format!("ErrImagePull: {cause}");
        backoffs.causes.insert(key.to_owned(), cause);
    }

    fn forget(&self, key: &str) {
        let mut backoffs = self.backoffs.lock();
        backoffs.back_offs.forget(key);
        backoffs.causes.remove(key);
    }

    fn record_event(
        &self,
        request: &ImageRequest<'_>,
        kind: EventType,
        reason: &str,
        message: &str,
    ) {
        self.events
            .pod(request.pod, request.member, kind, reason, message);
    }
}

fn missing(reason: &str, message: String) -> ImageError {
    ImageError {
        failure: Failure::new(reason, message),
        retry: None,
    }
}

fn present(image: &cri::Image) -> PulledImage {
    let uid = image.uid.as_ref().map(|uid| uid.value);
    PulledImage {
        id: image.id.clone(),
        user: ImageUser {
            // An image without a user runs as root.
            uid: uid.or_else(|| image.username.is_empty().then_some(0)),
            name: image.username.clone(),
        },
    }
}

/// Formats a CRI error as grpc-go does.
fn text(error: &Status) -> String {
    let code = format!("{:?}", error.code());
    format!("rpc error: code = {code} desc = {}", error.message())
}
