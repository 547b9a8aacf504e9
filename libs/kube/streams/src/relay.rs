//! Stream relay: proxies a client's exec or attach session to a remote command.

use std::time::Duration;

use tokio::io::{AsyncWriteExt as _, copy};

use crate::client::Command;
use crate::pipe::{Reader, Writer};
use crate::server::Session;

/// How long a command may take to accept the input that a client has sent before it left.
const INPUT_LINGER: Duration = Duration::from_secs(10);

/// Relays a session to a command until the command exits or the client disconnects.
pub async fn relay(session: Session, command: Command) {
    let Session {
        stdin,
        stdout,
        stderr,
        mut sizes,
        ending,
    } = session;
    let Command {
        stdin: input,
        stdout: output,
        stderr: complaints,
        terminal,
        ending: mut ended,
    } = command;
    let gone = ending.gone();
    // These tasks end with the client or with the command's connection.
    let mut reading = tokio::spawn(pass(stdin, input));
    let resizing = tokio::spawn(async move {
        if let Some(mut terminal) = terminal {
            while let Some(size) = sizes.next().await {
                if terminal.resize(size).await.is_err() {
                    break;
                }
            }
        }
    });
    let running = async {
        let written = pass(output, stdout);
        let (end, (), ()) = tokio::join!(ended.wait(), written, pass(complaints, stderr));
        ending.finish(end).await;
    };
    tokio::select! {
        () = running => {}
        () = gone.cancelled() => {
            _ = tokio::time::timeout(INPUT_LINGER, &mut reading).await;
        }
    }
    reading.abort();
    resizing.abort();
}

/// Copies a stream and propagates its EOF.
async fn pass(from: Option<Reader>, to: Option<Writer>) {
    if let (Some(mut from), Some(mut to)) = (from, to) {
        // Either side may disconnect at any time.
        let _ = copy(&mut from, &mut to).await;
        let _ = to.shutdown().await;
    }
}
