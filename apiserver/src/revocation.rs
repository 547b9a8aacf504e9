//! The hook by which a program that embeds the server revokes credentials that are otherwise valid.

use std::fmt::Debug;

use futures::StreamExt as _;
use futures::future::BoxFuture;
use http_body_util::{BodyExt as _, BodyStream, StreamBody};

use crate::serve::{Body, Peer};
use crate::user::User;

/// Returns whether the credentials of a request are revoked by now.
pub type IsRevoked = Box<dyn Fn() -> bool + Send + Sync>;

/// A source of revocations. A request with revoked credentials gets 401, and a watch ends before its next event.
pub trait Revocations: Debug + Send + Sync {
    /// Returns the check for an authenticated network client, or `None` if its credentials cannot be revoked. The
    /// request waits for the future, which completes once the revocations are known.
    fn check<'a>(&'a self, peer: &'a Peer, user: &'a User) -> Option<BoxFuture<'a, IsRevoked>>;
}

/// Ends a streamed response when its client's credentials are revoked.
pub(crate) fn until(is_revoked: IsRevoked, body: Body) -> Body {
    let frames = BodyStream::new(body).take_while(move |_| std::future::ready(!is_revoked()));
    StreamBody::new(frames).boxed_unsync()
}
