//! Container lifecycle hooks: `postStart` and `preStop`.

use std::time::Duration;

use k8s_openapi::api::core::v1::LifecycleHandler;

use crate::base::pod::Member;
use crate::host::action::{self, Outcome};
use crate::host::cri::Cri;

/// Runs a container's lifecycle hook, for at most `timeout`.
pub(crate) async fn run(
    cri: &Cri,
    id: &str,
    ip: &str,
    member: &Member<'_>,
    handler: &LifecycleHandler,
    timeout: Duration,
) -> Outcome {
    if let Some(exec) = &handler.exec {
        let outcome = action::exec(cri, id, exec, timeout).await;
        if !outcome.good {
            let command = exec.command.as_deref().unwrap_or_default().join(" ");
            return Outcome::bad(format!(
                "Exec lifecycle hook ([{command}]) for Container {:?} failed - {}",
                member.container.name, outcome.text
            ));
        }
        return outcome;
    }
    if let Some(get) = &handler.http_get {
        let Some(port) = action::port(&get.port, member) else {
            return Outcome::bad("the container has no port of that name");
        };
        return action::http_hook(get, action::host(get, ip), port, timeout).await;
    }
    if let Some(sleep) = &handler.sleep {
        let time = Duration::from_secs(u64::try_from(sleep.seconds).unwrap_or(0));
        tokio::time::sleep(time.min(timeout)).await;
        return Outcome::good("");
    }
    Outcome::bad("cannot run handler: no action specified")
}
