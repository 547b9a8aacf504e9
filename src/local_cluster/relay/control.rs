//! The relay's control socket. A connection makes the relay follow the cluster's record at once. The relay answers
//! with what it could not do, as a JSON array of messages.

use std::io;
use std::time::Duration;

use anyhow::Context;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{UnixListener, UnixStream};

use crate::local_cluster::host::control_socket;
use crate::local_cluster::state::Home;

const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) fn listen(home: &Home) -> anyhow::Result<UnixListener> {
    let path = control_socket(home);
    let listener = sys::fs::remove_tree(&path).and_then(|()| UnixListener::bind(&path));
    listener.with_context(|| format!("failed to listen on {}", path.display()))
}

/// Whether the running relay has the socket. That of an earlier release has none.
pub(super) async fn is_served(home: &Home) -> bool {
    UnixStream::connect(control_socket(home)).await.is_ok()
}

/// Waits until the relay has followed the record, and returns its problems.
pub(super) async fn sync(home: &Home) -> anyhow::Result<Vec<String>> {
    let exchange = async {
        let mut stream = UnixStream::connect(control_socket(home)).await?;
        let mut answer = Vec::new();
        tokio::time::timeout(TIMEOUT, stream.read_to_end(&mut answer)).await??;
        anyhow::Ok(serde_json::from_slice(&answer)?)
    };
    let failed = || format!("failed to reach the relay of {}", home.name);
    exchange.await.with_context(failed)
}

pub(super) async fn answer(mut caller: UnixStream, problems: Vec<String>) -> io::Result<()> {
    caller.write_all(&serde_json::to_vec(&problems)?).await
}
