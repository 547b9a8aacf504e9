//! Labels the Secret of a legacy service account token with the last day on which the token was used.

use std::sync::Arc;

use faults::FailureLog;
use serde_json::Value;
use tokio::sync::watch;

use crate::auth_chain::UsedSecret;
use crate::object;
use crate::server::{Gvr, Server};
use crate::tokens::legacy::LAST_USED;

/// Runs until `stop` becomes true. A label that cannot be written is tried again at the token's next use.
pub(crate) async fn run(server: Arc<Server>, mut stop: watch::Receiver<bool>) {
    let labelling = async {
        let failures = FailureLog::default();
        while let Some(UsedSecret {
            namespace,
            name,
            uid,
            day,
        }) = server.shared().gate.next_used_secret().await
        {
            let label = |secret: &mut Value| {
                if object::metadata_str(secret, "uid") == uid {
                    secret["metadata"]["labels"][LAST_USED] = day.as_str().into();
                }
            };
            let secrets = Gvr::new("", "v1", "secrets");
            if let Err(error) = server
                .change_own(secrets, &namespace, &name, "", label)
                .await
            {
                failures.warn(
                    "label a token's Secret",
                    format_args!("{namespace}/{name}"),
                    error,
                );
            }
        }
    };
    tokio::select! {
        () = labelling => {}
        _ = stop.wait_for(|stopped| *stopped) => {}
    }
}
