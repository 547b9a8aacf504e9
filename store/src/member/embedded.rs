//! A member inside another Rust program, such as a test.

use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;

use crate::config::Url;
use crate::etcd::{self, Failure};

/// A cluster of one member on a free port of the loopback, with threads of its own. Dropping it stops the member, and
/// deletes its data.
pub struct Embedded {
    url: String,
    stop: watch::Sender<bool>,
    running: Option<(Runtime, JoinHandle<Result<(), Failure>>)>,
    _data: TempDir,
}

impl Embedded {
    /// Starts a member with further flags of `etcd`, and returns when it serves.
    ///
    /// # Errors
    /// A flag is invalid, or the member fails to start.
    pub async fn start(flags: &[&str]) -> Result<Self, Failure> {
        let data = TempDir::with_prefix("pintle-")?;
        let own = [
            &format!("--data-dir={}/data", data.path().display()),
            "--listen-client-urls=http://127.0.0.1:0",
            "--advertise-client-urls=http://127.0.0.1:0",
            "--listen-peer-urls=http://127.0.0.1:0",
        ];
        let flags = Vec::from_iter(own.iter().chain(flags).map(ToString::to_string));
        let config = crate::config::parse(&flags, &[]).result?;
        let (stop, stopped) = watch::channel(false);
        let (bound, url) = oneshot::channel();
        let (serving, is_serving) = oneshot::channel();
        let runtime = Builder::new_multi_thread().enable_all().build()?;
        let served = runtime.spawn(async {
            let mut start = etcd::prepare(config, stopped)?;
            let address = start.bound.first().and_then(|it| it.local_addr());
            let address = address.ok_or("the first client URL has no TCP port")?;
            let url = match start.config.listen_client_urls.iter().any(Url::is_tls) {
                true => format!("https://{address}"),
                false => format!("http://{address}"),
            };
            start.config.advertise_client_urls = vec![Url::parse(&url)?];
            let _ = bound.send(url);
            super::serve_embedded(start, serving).await
        });
        let mut member = Self {
            url: String::new(),
            stop,
            running: Some((runtime, served)),
            _data: data,
        };
        if let (Ok(url), Ok(_)) = (url.await, is_serving.await) {
            member.url = url;
            return Ok(member);
        }
        let (runtime, served) = member.running.take().ok_or("the member is gone")?;
        let outcome = served.await;
        runtime.shutdown_background();
        outcome??;
        Err("the member has stopped before it served".into())
    }

    /// The URL for clients.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }
}

impl Drop for Embedded {
    fn drop(&mut self) {
        self.stop.send_replace(true);
        let Some((runtime, served)) = self.running.take() else {
            return;
        };
        // The caller may be a task, which must not block on a runtime. The data is deleted next, so errors do not matter.
        let _ = std::thread::spawn(move || drop(runtime.block_on(served))).join();
    }
}
