//! The gRPC client of a KMS v2 plugin on a Unix socket (`v2.KeyManagementService`).

use std::collections::BTreeMap;
use std::time::Duration;

use http::uri::PathAndQuery;
use hyper_util::rt::TokioIo;
use prost::Message;
use tokio::net::UnixStream;
use tonic::transport::Endpoint;

use crate::storage::encryption::error::EncryptionError;

/// The largest response accepted. Kubernetes limits a valid one to 34 KiB.
const RESPONSE_BYTES_MAX: usize = 64 * 1024;

pub(super) type Annotations = BTreeMap<String, Vec<u8>>;

#[derive(Message)]
pub(super) struct StatusResponse {
    #[prost(string, tag = "1")]
    pub(super) version: String,
    #[prost(string, tag = "2")]
    pub(super) healthz: String,
    #[prost(string, tag = "3")]
    pub(super) key_id: String,
}

#[derive(Message)]
struct EncryptRequest {
    #[prost(bytes = "vec", tag = "1")]
    plaintext: Vec<u8>,
    #[prost(string, tag = "2")]
    uid: String,
}

/// A secret that the plugin has encrypted (`EncryptResponse`).
#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub(super) struct Wrapped {
    #[prost(bytes = "vec", tag = "1")]
    pub(super) ciphertext: Vec<u8>,
    #[prost(string, tag = "2")]
    pub(super) key_id: String,
    #[prost(btree_map = "string, bytes", tag = "3")]
    pub(super) annotations: Annotations,
}

#[derive(Message)]
struct DecryptRequest {
    #[prost(bytes = "vec", tag = "1")]
    ciphertext: Vec<u8>,
    #[prost(string, tag = "2")]
    uid: String,
    #[prost(string, tag = "3")]
    key_id: String,
    #[prost(btree_map = "string, bytes", tag = "4")]
    annotations: Annotations,
}

#[derive(Message)]
struct DecryptResponse {
    #[prost(bytes = "vec", tag = "1")]
    plaintext: Vec<u8>,
}

/// A plugin's address. Calls are rare, so each makes its own connection.
pub(super) struct Plugin {
    socket: String,
    timeout: Duration,
}

impl Plugin {
    /// `socket` is the path of the endpoint's URL; `/@name` is an abstract socket.
    pub(super) fn new(socket: &str, timeout: Duration) -> Self {
        let socket = match socket.strip_prefix("/@") {
            Some(name) => format!("\0{name}"),
            None => socket.to_owned(),
        };
        Self { socket, timeout }
    }

    pub(super) async fn status(&self) -> Result<StatusResponse, EncryptionError> {
        self.call("/v2.KeyManagementService/Status", ()).await
    }

    pub(super) async fn wrap(&self, secret: &[u8]) -> Result<Wrapped, EncryptionError> {
        let request = EncryptRequest {
            plaintext: secret.to_vec(),
            uid: uuid::Uuid::new_v4().to_string(),
        };
        self.call("/v2.KeyManagementService/Encrypt", request).await
    }

    pub(super) async fn unwrap_secret(
        &self,
        wrapped: &Wrapped,
    ) -> Result<Vec<u8>, EncryptionError> {
        let request = DecryptRequest {
            ciphertext: wrapped.ciphertext.clone(),
            uid: uuid::Uuid::new_v4().to_string(),
            key_id: wrapped.key_id.clone(),
            annotations: wrapped.annotations.clone(),
        };
        let response: Result<DecryptResponse, EncryptionError> =
            self.call("/v2.KeyManagementService/Decrypt", request).await;
        Ok(response?.plaintext)
    }

    async fn call<Request, Response>(
        &self,
        method: &'static str,
        request: Request,
    ) -> Result<Response, EncryptionError>
    where
        Request: Message + 'static,
        Response: Message + Default + 'static,
    {
        let socket = self.socket.clone();
        let connector = tower::service_fn(move |_: http::Uri| {
            let socket = socket.clone();
            async move { UnixStream::connect(socket).await.map(TokioIo::new) }
        });
        let channel =
            Endpoint::from_static("http://localhost").connect_with_connector_lazy(connector);
        let mut client =
            tonic::client::Grpc::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX);
        let calling = async move {
            let ready = client.ready().await;
            ready.map_err(|error| EncryptionError::Connect(error.to_string()))?;
            let (path, codec) = (
                PathAndQuery::from_static(method),
                tonic_prost::ProstCodec::<Request, Response>::default(),
            );
            match client
                .unary(tonic::Request::new(request), path, codec)
                .await
            {
                Ok(response) => Ok(response.into_inner()),
                Err(status) => Err(EncryptionError::Rpc(
                    status.code(),
                    status.message().to_owned(),
                )),
            }
        };
        let outcome = tokio::time::timeout(self.timeout, calling).await;
        outcome.unwrap_or(Err(EncryptionError::Timeout))
    }
}
