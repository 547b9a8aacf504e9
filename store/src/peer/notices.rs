//! The notice stream, which accompanies every peer connection from its server to its client.
//!
//! A notice every [`INTERVAL`] keeps the client's [idle timeout](crate::idle_timeout) from firing while its own data
//! crawls over a slow link. On the control connection, notices also carry the state of the disk and
//! [callback](super::callback) requests.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use proto::peer::notices_client::NoticesClient;
use proto::peer::{DiskState, Notice, NoticesRequest, notices_server};
use tokio::task::JoinSet;
use tonic::{Code, Request, Response, Status};

use super::callback;
use super::dial::Caller;
use super::kind::Kind;
use super::link::Link;
use super::peers::Shared;
use super::service::Service;
use crate::config::Url;

/// The longest time between two notices.
const INTERVAL: Duration = Duration::from_millis(500);
/// Connections that are opened for one peer at a time. It needs four.
const CALLBACKS_MAX: usize = 16;

#[tonic::async_trait]
impl notices_server::Notices for Service {
    type SubscribeStream = BoxStream<'static, Result<Notice, Status>>;

    async fn subscribe(
        &self,
        request: Request<NoticesRequest>,
    ) -> Result<Response<Self::SubscribeStream>, Status> {
        let (handshake, _) = self.caller(&request)?;
        let shared = self.shared();
        let mut disk = shared.disk.subscribe();
        disk.mark_changed();
        let requests = match handshake.kind {
            Kind::Control => shared.callbacks.subscribe(handshake.from),
            Kind::Append | Kind::Bulk => tokio::sync::mpsc::channel(1).1,
        };
        let notices = stream::unfold((disk, requests), async |(mut disk, mut requests)| {
            let callback = tokio::select! {
                Some(token) = requests.recv() => token,
                Ok(()) = disk.changed() => 0,
                () = tokio::time::sleep(INTERVAL) => 0,
            };
            let notice = Notice {
                disk: (*disk.borrow()).into(),
                callback,
            };
            Some((Ok(notice), (disk, requests)))
        });
        Ok(Response::new(notices.boxed()))
    }
}

/// Follows the notices of a connection to `url` until it ends. Callback connections end with it.
pub(super) async fn follow(
    mut client: NoticesClient<Caller>,
    shared: Arc<Shared>,
    link: Arc<Link>,
    url: Url,
    kind: Kind,
) {
    let mut notices = match client.subscribe(NoticesRequest {}).await {
        Ok(response) => response.into_inner(),
        Err(status) if status.code() == Code::Unimplemented => {
            let object = format!("member {:x} at {url}", link.id);
            let cause = "it runs Pintle 0.1.1 or older: upgrade through 0.1.3";
            shared.failures.warn("follow peer", &object, cause);
            return;
        }
        // The connection's other calls report why it is rejected or lost.
        Err(_) => return,
    };
    let mut callbacks = JoinSet::new();
    while let Ok(Some(notice)) = notices.message().await {
        if kind != Kind::Control {
            continue;
        }
        link.has_notices
            .send_if_modified(|known| !std::mem::replace(known, true));
        link.set_disk(DiskState::try_from(notice.disk).unwrap_or_default());
        while callbacks.try_join_next().is_some() {}
        if notice.callback != 0 && callbacks.len() < CALLBACKS_MAX {
            let (shared, url) = (shared.clone(), url.clone());
            callbacks.spawn(callback::serve(shared, link.id, url, notice.callback));
        }
    }
}
