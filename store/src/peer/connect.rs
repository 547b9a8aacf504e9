//! Opens a connection to a member of the cluster: by dialling it or, if that fails, by its [callback](super::callback).

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{Either, select};
use tokio::time::timeout;

use super::dial::{Connection, DialError, handshake};
use super::handshake::Handshake;
use super::kind::Kind;
use super::link::Link;
use super::notices;
use super::peers::Shared;
use crate::config::Url;
use crate::inline_executor::InlineExecutor;

/// How long dialling runs before a callback is requested beside it.
const CALLBACK_DELAY: Duration = Duration::from_millis(500);

const ACTION: &str = "connect to peer";

/// Connects to the peer at `url`. Failures that last are logged with their cause and remedy.
///
/// # Errors
/// Why dialling failed.
pub(super) async fn connect(
    shared: &Arc<Shared>,
    link: &Arc<Link>,
    url: &Url,
    kind: Kind,
    executor: impl Fn() -> InlineExecutor,
) -> Result<Connection, DialError> {
    let settings = &shared.settings;
    let timeouts = settings.timeouts();
    let metadata = || Some(Handshake::new(settings, shared.own_urls(), link.id, kind));
    let object = format!("member {:x} at {url}", link.id);
    let log_callback = |cause: &dyn std::fmt::Display| {
        let cause = format!("{cause}; using connections that the peer opens");
        shared.failures.warn("dial peer", &object, cause);
    };
    let mut dialling = pin!(settings.dialer.dial(url, timeouts, metadata(), executor()));
    let callback = pin!(async {
        let socket = timeout(timeouts.read, shared.callbacks.request(link.id));
        let socket = socket.await.ok()??;
        handshake(socket, url, timeouts, metadata(), executor())
            .await
            .ok()
    });
    let first = match timeout(CALLBACK_DELAY, dialling.as_mut()).await {
        Ok(dialled) => Either::Left((dialled, callback)),
        Err(_) => select(dialling, callback).await,
    };
    let outcome = match first {
        Either::Left((Ok(connection), _)) => Ok(connection),
        Either::Left((Err(error), callback)) => {
            let connection = callback.await.inspect(|_| log_callback(&error));
            connection.ok_or(error)
        }
        Either::Right((Some(connection), _)) => {
            log_callback(&format_args!("no response within {CALLBACK_DELAY:?}"));
            Ok(connection)
        }
        Either::Right((None, dialling)) => dialling.await,
    };
    let mut connection = outcome.inspect_err(|error| {
        let cause = format!("{error}; {}", error.remedy());
        match error.is_misconfiguration() {
            true => shared.failures.warn(ACTION, &object, cause),
            // Members do not start at the same moment.
            false => shared.failures.transient(ACTION, &object, cause),
        }
    })?;
    shared.failures.clear(ACTION, &object);
    let client = connection.notices.clone();
    connection.spawn(notices::follow(
        client,
        shared.clone(),
        link.clone(),
        url.clone(),
        kind,
    ));
    Ok(connection)
}
