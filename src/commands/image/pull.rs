//! `pintle image pull`: pulls with the credentials of `docker login`, and shows progress on a terminal.

use std::io::Write as _;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};
use kubelet::cri::{Cri, image};
use kubelet::docker_config::{DockerConfig, is_denied};
use proto::cri::{ImageStatusRequest, PullImageRequest};
use runtime::image::Progress;
use tonic::Status;

use crate::local_cluster::environment;

const REFRESH_INTERVAL: Duration = Duration::from_millis(100);
const SPINNER: &str = "{spinner} {msg} {elapsed}";
const BAR: &str = "{msg} {bar:30} {bytes}/{total_bytes} {bytes_per_sec} {eta}";

/// Pulls an image and returns its ID.
pub(super) async fn pull(cri: &Cri, reference: &str) -> Result<String, Status> {
    let logins = environment::node_logins().unwrap_or_else(DockerConfig::of_user);
    let found = logins.credentials(reference).await;
    let attempt = async |auth| {
        let request = PullImageRequest {
            image: Some(image(reference)),
            auth,
            ..PullImageRequest::default()
        };
        let response = cri.images().pull_image(request).await?;
        Ok::<_, Status>(response.into_inner().image_ref)
    };
    let pulling = async {
        let auth = found.auths.into_iter().next();
        let is_anonymous = auth.is_none();
        match attempt(auth).await {
            // An expired login must not block public images.
            Err(error) if !is_anonymous && is_denied(&error) => attempt(None).await.or(Err(error)),
            pulled => pulled,
        }
    };
    // It draws on stderr, and only if that is a terminal.
    let bar = ProgressBar::no_length().with_message(reference.to_owned());
    let pulled = tokio::select! {
        pulled = pulling => pulled,
        never = show(cri, reference, &bar) => match never {},
    };
    bar.finish_and_clear();
    if let (Err(_), Some(error)) = (&pulled, &found.error) {
        // A failed write to stderr cannot be reported anywhere.
        let _ = writeln!(
            std::io::stderr(),
            "pintle image: warning: {}",
            telemetry::text::escaped(&error.to_string())
        );
    }
    pulled
}

/// Shows a spinner until the runtime reports bytes, which only the embedded one does.
async fn show(cri: &Cri, reference: &str, bar: &ProgressBar) -> std::convert::Infallible {
    if bar.is_hidden() {
        return std::future::pending().await;
    }
    let style = |template| ProgressStyle::with_template(template).expect("the template is valid");
    bar.set_style(style(SPINNER));
    loop {
        bar.tick();
        tokio::time::sleep(REFRESH_INTERVAL).await;
        let request = ImageStatusRequest {
            image: Some(image(reference)),
            verbose: true,
        };
        let status = cri.images().image_status(request).await;
        if let Some(progress) = status
            .ok()
            .and_then(|it| Progress::from_info(&it.get_ref().info))
        {
            if bar.length().is_none() {
                bar.set_style(style(BAR));
            }
            bar.set_length(progress.total);
            bar.set_position(progress.done);
        }
    }
}
