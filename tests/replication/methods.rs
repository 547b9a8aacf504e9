//! Every gRPC method of the client port, as the protobuf descriptors list them. A new one fails until it has a case here.

use prost_reflect::{DescriptorPool, DynamicMessage, Kind as FieldKind, MethodDescriptor, Value};
use proto::etcdserverpb::auth_client::AuthClient;
use proto::etcdserverpb::{self as pb, WatchResponse};
use tonic::transport::Endpoint;
use tonic_prost::ProstCodec;

use crate::stores::{Kind, Store, block_on};

/// Who may call a method while authentication is on, with the answers of etcd 3.7.
const CASES: [(&str, &str); 3] = [
    // This `Watch` is that of the health service. An `Observe` without the permission reports nothing.
    ("anyone", "AuthStatus Authenticate Check Observe Watch"),
    ("users", "Alarm LeaseGrant MemberList Status"),
    (
        "those with a permission",
        "AuthDisable AuthEnable Campaign Compact Defragment DeleteRange Downgrade Hash HashKV Leader LeaseKeepAlive \
         LeaseLeases LeaseRevoke LeaseTimeToLive Lock MemberAdd MemberPromote MemberRemove MemberUpdate MoveLeader \
         Proclaim Put Range RangeStream Resign RoleAdd RoleDelete RoleGet RoleGrantPermission RoleList \
         RoleRevokePermission Snapshot Txn Unlock UserAdd UserChangePassword UserDelete UserGet UserGrantRole UserList \
         UserRevokeRole Watch",
    ),
];

/// A request that passes the validation.
fn request(message: &prost_reflect::MessageDescriptor) -> DynamicMessage {
    let mut request = DynamicMessage::new(message.clone());
    for field in message.fields() {
        let value = match (field.name(), field.kind()) {
            ("key" | "name", FieldKind::Bytes) => Value::Bytes("other".into()),
            ("name" | "user" | "role" | "password", FieldKind::String) => {
                Value::String("other".into())
            }
            ("ID" | "lease", FieldKind::Int64) if message.name() != "LeaseGrantRequest" => {
                Value::I64(1)
            }
            ("keys", FieldKind::Bool) => Value::Bool(true),
            ("peerURLs", _) => Value::List(vec![Value::String("http://127.0.0.1:1".into())]),
            ("success", FieldKind::Message(op)) => {
                Value::List(vec![Value::Message(self::request(&op))])
            }
            ("request_put" | "create_request" | "perm" | "leader", FieldKind::Message(inner)) => {
                Value::Message(self::request(&inner))
            }
            _ => continue,
        };
        request.set_field(&field, value);
    }
    request
}

/// Whether the call is refused for its caller.
async fn is_refused(url: &str, method: &MethodDescriptor, token: Option<&str>) -> bool {
    let channel = Endpoint::new(url.to_owned()).unwrap().connect().await;
    let mut grpc = tonic::client::Grpc::new(channel.unwrap());
    grpc.ready().await.unwrap();
    let mut call = tonic::Request::new(tokio_stream::once(request(&method.input())));
    if let Some(token) = token {
        call.metadata_mut().insert("token", token.parse().unwrap());
    }
    let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
    let codec = ProstCodec::<DynamicMessage, WatchResponse>::default();
    let first = match grpc.streaming(call, path.parse().unwrap(), codec).await {
        Ok(responses) => responses.into_inner().message().await,
        Err(status) => Err(status),
    };
    // A watch is refused in a response. Another method's may fail to decode as one, which is no refusal.
    let text = match first {
        Ok(response) => response.unwrap_or_default().cancel_reason,
        Err(status) => status.message().to_owned(),
    };
    text.contains("user name is empty") || text.contains("permission denied")
}

#[test]
fn every_method_has_an_authorization_case_and_a_metric() {
    let pool = DescriptorPool::decode(proto::DESCRIPTORS).unwrap();
    let services = pool.services().filter(|it| {
        !["runtime", "peer"]
            .iter()
            .any(|other| it.package_name().contains(other))
    });
    let mut methods = Vec::new();
    services.for_each(|service| methods.extend(service.methods()));
    for kind in [Kind::Etcd, Kind::Pintle] {
        let store = Store::running(kind);
        store.grant(1, 600);
        for line in [
            "put other 1 --lease=1",
            "user add root:secret",
            "user add guest:secret",
            "auth enable",
        ] {
            store.ok(line);
        }
        let login = pb::AuthenticateRequest {
            name: "guest".into(),
            password: "secret".into(),
        };
        let mut found: [Vec<&str>; 3] = Default::default();
        block_on(async {
            let mut auth = AuthClient::connect(store.urls.clone()).await.unwrap();
            let token = auth.authenticate(login).await.unwrap().into_inner().token;
            for method in &methods {
                let anonymous = is_refused(&store.urls, method, None).await;
                let known = is_refused(&store.urls, method, Some(&token)).await;
                assert!(anonymous || !known, "{}", method.name());
                found[usize::from(anonymous) + usize::from(known)].push(method.name());
            }
        });
        for ((who, wanted), mut found) in CASES.into_iter().zip(found) {
            found.sort_unstable();
            assert_eq!(found.join(" "), wanted, "{kind:?}: {who}");
        }
        let (_, page) = harness::get(&store.cluster.endpoint(0), "/metrics").unwrap();
        for method in methods.iter().filter(|_| kind == Kind::Pintle) {
            let (name, service) = (method.name(), method.parent_service().full_name());
            let series = format!(
                "grpc_server_started_total{{grpc_method=\"{name}\",grpc_service=\"{service}\""
            );
            let line = page.lines().find(|line| line.starts_with(&series));
            assert!(line.is_some_and(|line| !line.ends_with(" 0")), "{series}");
        }
    }
}
