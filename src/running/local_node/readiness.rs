//! When a node's start is over: it is Ready, or lacks only a CNI plugin, which the user installs through the API.

use std::path::PathBuf;

use k8s_openapi::api::core::v1::{Node, NodeCondition};
use kube::{Api, Client};
use reconcile::informer::wait_for;

use super::container_runtime::RUNTIME_POLL_INTERVAL;
use super::node_config::NodeConfig;

/// A state of a node that has started.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    Ready,
    AwaitingCni,
}

/// Waits for the states of this machine's node.
pub(crate) struct Readiness {
    nodes: Api<Node>,
    name: String,
    /// Of the embedded runtime.
    socket: Option<PathBuf>,
    may_await_cni: bool,
}

impl Readiness {
    pub(crate) fn new(node: &NodeConfig, client: Client) -> Self {
        Self {
            nodes: Api::all(client),
            name: node.name.clone(),
            socket: node.runtime.is_none().then(|| node.id.socket()),
            may_await_cni: !node.has_own_bridge(),
        }
    }

    pub(crate) async fn started(&self) -> State {
        // After a restart the Node is still Ready from before, while the runtime may not listen yet.
        while let Some(socket) = &self.socket
            && tokio::net::UnixStream::connect(socket).await.is_err()
        {
            tokio::time::sleep(RUNTIME_POLL_INTERVAL).await;
        }
        self.wait(self.may_await_cni).await
    }

    pub(crate) async fn ready(&self) {
        self.wait(false).await;
    }

    async fn wait(&self, accepts_any: bool) -> State {
        wait_for(self.nodes.clone(), &self.name, |node| {
            let state = State::of(node?.status.as_ref()?.conditions.as_ref()?);
            state.filter(|it| accepts_any || *it == State::Ready)
        })
        .await
    }
}

impl State {
    pub(crate) fn of(conditions: &[NodeCondition]) -> Option<Self> {
        let ready = conditions.iter().find(|it| it.type_ == "Ready")?;
        if ready.status == "True" {
            return Some(Self::Ready);
        }
        ready
            .message
            .as_ref()?
            .contains(runtime::network::NO_CNI)
            .then_some(Self::AwaitingCni)
    }
}
