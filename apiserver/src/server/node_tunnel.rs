//! The endpoint at which a node offers a tunnel to its kubelet.
//!
//! It comes before impersonation and authorization: the node's name is that of the credentials, and no role grants it.
//! It takes no seat in flow control, since it waits for a probe; the registry allows a node one offer at a time.

use http::Response;
use http::request::Parts;
use jiff::Timestamp;

use super::Server;
use crate::authn::User;
use crate::fault::{Result, Status};
use crate::revocation::IsRevoked;
use crate::serve::{Body, Peer};
use crate::storage::keys;

impl Server {
    pub(super) async fn accept_tunnel(
        &self,
        user: &User,
        parts: Parts,
        is_revoked: Option<IsRevoked>,
    ) -> Result<Response<Body>> {
        let is_node = user.groups.iter().any(|it| it == "system:nodes");
        let node = user.name.strip_prefix("system:node:").filter(|_| is_node);
        let Some((node, expiry)) = node.zip(certificate_expiry(&parts)) else {
            return Err(Status::forbidden(
                "",
                "",
                "",
                "a tunnel requires a node's client certificate",
            ));
        };
        let (cache, name, stop) = (self.cache.clone(), node.to_owned(), self.stop.clone());
        let is_registered = move || cache.bucket(keys::NODES).object(&name).is_some();
        if !is_registered() {
            // Usual at a node's first start, so it must not count as a server error.
            return Err(Status::bad_request(format!(
                "node {node:?} is not registered"
            )));
        }
        let is_valid: tunnel::IsValid = Box::new(move || {
            !*stop.borrow()
                && is_registered()
                && Timestamp::now().as_second() <= expiry
                && !is_revoked.as_ref().is_some_and(|check| check())
        });
        let kubelets = &self.shared.kubelets;
        let probe = kubelets.is_reachable(&self.cache, node);
        let response = kubelets.tunnels.respond(node, parts, is_valid, probe).await;
        Ok(response.map(|()| Body::default()))
    }
}

/// The last second in which the client's certificate is valid.
fn certificate_expiry(parts: &Parts) -> Option<i64> {
    let der = parts.extensions.get::<Peer>()?.certificates.first()?;
    let (_, certificate) = x509_parser::parse_x509_certificate(der).ok()?;
    Some(certificate.validity().not_after.timestamp())
}
