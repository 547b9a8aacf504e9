//! Every administrative change under open streams. After each change one more client opens streams, and those of all
//! clients are probed. Both servers must give the same transcript.

use std::path::Path;

use harness::{Cluster, ClusterOptions, wait_for_async};
use proto::authpb::{Permission, permission};
use proto::etcdserverpb as pb;
use proto::etcdserverpb::alarm_request::AlarmAction;
use proto::etcdserverpb::cluster_client::ClusterClient;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use tonic::transport::{Channel, Endpoint};

use super::call::Call;
use super::open_streams::{KEY, LEASE, OpenStreams};
use super::send::{outcome, send};
use crate::pair::Servers;

/// One server's run. All clients use the first member.
struct Run {
    cluster: Cluster,
    channel: Channel,
    root: Option<String>,
    /// The user's last token, with which streams are opened even when it is no longer valid.
    user: Option<String>,
    clients: Vec<OpenStreams>,
    transcript: Vec<String>,
}

async fn transcript(binary: &Path) -> Vec<String> {
    let flags = ["--bcrypt-cost=4", "--strict-reconfig-check=false"];
    let cluster = Cluster::start(ClusterOptions::new(binary, 1).flags(flags)).unwrap();
    let mut run = Run {
        channel: connect(&cluster, 0),
        cluster,
        root: None,
        user: None,
        clients: Vec::new(),
        transcript: Vec::new(),
    };
    run.change(Call::LeaseGrant(pb::LeaseGrantRequest {
        id: LEASE,
        ttl: 1_000,
    }))
    .await;
    for call in auth_changes().into_iter().chain(maintenance()) {
        run.change(call).await;
    }
    run.change_members().await;
    run.transcript
}

fn connect(cluster: &Cluster, member: usize) -> Channel {
    Endpoint::new(cluster.client_url(member))
        .unwrap()
        .connect_lazy()
}

#[rustfmt::skip]
fn auth_changes() -> Vec<Call> {
    let add = |name: &str| Call::UserAdd(pb::AuthUserAddRequest { name: name.into(), password: "pw".into(), ..Default::default() });
    let grant = |user: &str, role: &str| Call::UserGrantRole(pb::AuthUserGrantRoleRequest { user: user.into(), role: role.into() });
    let permit = |kind: permission::Type| Call::RoleGrantPermission(pb::AuthRoleGrantPermissionRequest {
        name: "app".into(),
        perm: Some(Permission { perm_type: kind.into(), key: "app/".into(), range_end: "app0".into() }),
    });
    vec![
        add("root"), grant("root", "root"), add("user"),
        Call::RoleAdd(pb::AuthRoleAddRequest { name: "app".into() }), permit(permission::Type::Readwrite), grant("user", "app"),
        Call::Enable,
        permit(permission::Type::Read),
        Call::RoleRevokePermission(pb::AuthRoleRevokePermissionRequest { role: "app".into(), key: "app/".into(), range_end: "app0".into() }),
        permit(permission::Type::Readwrite),
        Call::UserRevokeRole(pb::AuthUserRevokeRoleRequest { name: "user".into(), role: "app".into() }),
        grant("user", "app"),
        Call::UserChangePassword(pb::AuthUserChangePasswordRequest { name: "user".into(), password: "pw".into(), ..Default::default() }),
        Call::Disable, Call::Enable,
        Call::RoleDelete(pb::AuthRoleDeleteRequest { role: "app".into() }),
        Call::UserDelete(pb::AuthUserDeleteRequest { name: "user".into() }),
        Call::Disable,
    ]
}

fn maintenance() -> Vec<Call> {
    let mut calls = vec![
        Call::Compact(pb::CompactionRequest {
            revision: 20,
            physical: true,
        }),
        Call::Defragment,
    ];
    for alarm in [pb::AlarmType::Nospace, pb::AlarmType::Corrupt] {
        calls.extend(
            [AlarmAction::Activate, AlarmAction::Deactivate].map(|action| {
                Call::Alarm(pb::AlarmRequest {
                    action: action.into(),
                    member_id: 1,
                    alarm: alarm.into(),
                })
            }),
        );
    }
    calls
}

impl Run {
    async fn change(&mut self, call: Call) {
        let (response, _) = send(&self.channel, self.root.as_deref(), &call).await;
        self.changed(&format!("{call:?}"), &response).await;
    }

    async fn login(&self, name: &str) -> Option<String> {
        let request = pb::AuthenticateRequest {
            name: name.into(),
            password: "pw".into(),
        };
        send(&self.channel, None, &Call::Authenticate(request))
            .await
            .1
    }

    /// Records what all clients see after a change.
    async fn changed(&mut self, change: &str, response: &str) {
        assert!(response.starts_with("Ok"), "{change}: {response}");
        self.root = self.login("root").await;
        self.user = self.login("user").await.or(self.user.take());
        let mut seen = self.probe().await;
        let (client, first) = OpenStreams::open(&self.channel, self.user.as_deref()).await;
        self.clients.push(client);
        seen.extend(first);
        // etcd creates the watch behind an election's stream after its first response. That must precede the next change.
        if self.user.is_none() {
            seen.extend(self.probe().await);
        }
        self.transcript
            .extend(seen.iter().map(|line| format!("after {change}: {line}")));
    }

    async fn probe(&mut self) -> Vec<String> {
        let put = Call::Put(pb::PutRequest {
            key: KEY.into(),
            lease: LEASE,
            ..Default::default()
        });
        let (response, _) = send(&self.channel, self.root.as_deref(), &put).await;
        let was_put = response.starts_with("Ok");
        let mut seen = vec![response];
        let probes = self.clients.iter_mut().map(|client| client.probe(was_put));
        for (number, lines) in futures::future::join_all(probes).await.iter().enumerate() {
            seen.extend(lines.iter().map(|line| format!("client {number}: {line}")));
        }
        seen
    }

    /// Adds, promotes and updates a member, lets it lead for a while, and removes it.
    async fn change_members(&mut self) {
        let mut cluster = ClusterClient::new(self.channel.clone());
        let second = self.cluster.add().unwrap();
        let peer_ur_ls = vec![self.cluster.peer_url(second).to_owned()];
        let add = pb::MemberAddRequest {
            peer_ur_ls: peer_ur_ls.clone(),
            is_learner: true,
        };
        let added = cluster.member_add(add).await.unwrap().into_inner();
        let first = added.header.unwrap().member_id;
        let id = added.member.unwrap().id;
        self.changed("MemberAdd", "Ok").await;

        for id in [id, first, 1] {
            self.transcript.push(outcome(
                cluster
                    .member_promote(pb::MemberPromoteRequest { id })
                    .await,
            ));
        }
        self.record_metric("etcd_server_learner_promote_failures");
        self.cluster.join(second, &[0]).unwrap();
        let promote = async || {
            outcome(
                cluster
                    .member_promote(pb::MemberPromoteRequest { id })
                    .await,
            )
        };
        let promoted = wait_for_async("the promotion", promote, |response| response == "Ok").await;
        self.changed("MemberPromote", &promoted).await;
        self.record_metric("etcd_server_learner_promote_successes");

        let updated = cluster
            .member_update(pb::MemberUpdateRequest { id, peer_ur_ls })
            .await;
        self.changed("MemberUpdate", &outcome(updated)).await;
        for (leader, target_id) in [(0, id), (second, first)] {
            let mut leader = MaintenanceClient::new(connect(&self.cluster, leader));
            let moved = leader
                .move_leader(pb::MoveLeaderRequest { target_id })
                .await;
            self.changed("MoveLeader", &outcome(moved)).await;
        }
        let removed = cluster.member_remove(pb::MemberRemoveRequest { id }).await;
        self.changed("MemberRemove", &outcome(removed)).await;
    }

    fn record_metric(&mut self, name: &str) {
        let (_, text) = harness::get(&self.cluster.endpoint(0), "/metrics").unwrap();
        let lines = text.lines().filter(|line| line.starts_with(name));
        self.transcript.push(lines.collect::<Vec<_>>().join(" "));
    }
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn administrative_changes_affect_open_streams_alike() {
        let servers = Servers::find().unwrap();
        let ours = transcript(&servers.a).await;
        let real = transcript(&servers.b).await;
        let differing = ours.iter().zip(&real).filter(|(ours, real)| ours != real);
        let shown: Vec<_> = differing.take(10).collect();
        assert!(shown.is_empty(), "under test, and etcd: {shown:#?}");
        assert_eq!(ours.len(), real.len());
        for expected in [
            "permission denied",
            "invalid auth token",
            "space exceeded",
            "promote_successes 1",
        ] {
            assert!(
                real.iter().any(|line| line.contains(expected)),
                "{expected}"
            );
        }
    }
}
