//! PodCertificateRequest cleaner: deletes old requests, of which a pod makes one for each refresh.
//!
//! Source of the rules: Kubernetes, `pkg/controller/certificates/cleaner`.

use std::time::Duration;

use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::api::certificates::v1::PodCertificateRequest;
use kube::Client;
use reconcile::informer::Key;
use reconcile::queue::{Next, Queue};
use reconcile::{Controller, Error};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

use crate::shared_informer::{Grace, SharedInformer};
use crate::work::work;

pub(crate) const NAME: &str = "podcertificaterequest-cleaner-controller";

/// How long a request is kept, as in Kubernetes. Kubelets give up on a pending one sooner.
const MAX_AGE: Duration = Duration::from_secs(15 * 60);

/// The PodCertificateRequest cleaner.
#[derive(Debug, Default)]
pub(crate) struct PodCertificateCleaner {
    requests: SharedInformer<PodCertificateRequest>,
}

impl PodCertificateCleaner {
    async fn sync(&self, client: &Client, key: Key) -> Result<Next, Error> {
        let Some(request) = self.requests.get(&key) else {
            return Ok(Next::Done);
        };
        let Some(created) = &request.metadata.creation_timestamp else {
            return Ok(Next::Done);
        };
        if let Some(left) = time_left(created.0, Timestamp::now()) {
            return Ok(Next::After(left));
        }
        match self.requests.delete(client, &request, Grace::Own).await {
            Err(error) if !error.is_not_found() => Err(error),
            Ok(_) | Err(_) => Ok(Next::Done),
        }
    }
}

fn time_left(created: Timestamp, now: Timestamp) -> Option<Duration> {
    MAX_AGE.checked_sub(Duration::try_from(now.duration_since(created)).unwrap_or_default())
}

#[async_trait]
impl Controller for PodCertificateCleaner {
    fn name(&self) -> &'static str {
        NAME
    }

    async fn run(&self, client: Client, stop: CancellationToken) -> Result<(), Error> {
        let queue = Arc::new(Queue::default().named("podcertificaterequest_cleaner"));
        let add = queue.clone();
        let _requests = self
            .requests
            .listen(&client, move |change| add.add(change.key.clone()));
        let keys = || self.requests.keys();
        work(&stop, &queue, 1, NAME, keys, |key| self.sync(&client, key)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_kept_for_a_quarter_of_an_hour() {
        let at = |minutes: i64| Timestamp::from_second(minutes * 60).unwrap();
        assert_eq!(time_left(at(10), at(24)), Some(Duration::from_secs(60)));
        assert_eq!(time_left(at(10), at(26)), None);
        assert_eq!(time_left(at(10), at(0)), Some(MAX_AGE));
    }
}
