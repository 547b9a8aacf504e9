//! The Kubernetes streaming protocols over SPDY and WebSocket: client and server for exec, attach and port-forward.
//!
//! ```text
//! request ─▶ server::exec ─▶ 101, Session  { stdin, stdout, stderr, sizes, ending }
//!         ─▶ server::forward ─▶ 101, Forwards ─▶ Forward { port, data, errors }, one per connection
//! url     ─▶ client::exec ─▶ Command       { stdin, stdout, stderr, sizes, ending }
//! ```
//!
//! The code that runs a command is independent of the transport: SPDY/3.1 with `v1` to `v5.channel.k8s.io`, or a
//! WebSocket with channels, plain or in base64. A server of streaming URLs, in an HTTP/1.1 server with upgrades:
//!
//! ```no_run
//! # use http::{Request, Response}; use http_body_util::Full; use bytes::Bytes;
//! # use tokio::io::{AsyncReadExt, AsyncWriteExt};
//! use streams::server::{self, End, Wanted};
//!
//! fn serve<B>(request: Request<B>) -> Response<Full<Bytes>> {
//!     let wanted = Wanted { stdin: true, stdout: true, stderr: true, tty: false };
//!     let (mut parts, _) = request.into_parts();
//!     let (response, session) = match server::exec(&mut parts, wanted) {
//!         Ok(taken) => taken,
//!         Err(refused) => return refused.response(),
//!     };
//!     tokio::spawn(async move {
//!         // Resolves once the response is sent and the client has opened its streams.
//!         let Ok(mut session) = session.await else { return };
//!         let (mut stdin, mut stdout) = (session.stdin.take().unwrap(), session.stdout.take().unwrap());
//!         let result = tokio::io::copy(&mut stdin, &mut stdout).await;
//!         drop(stdout); // Ends it, as closing a file does.
//!         let end = match result {
//!             Ok(_) => End::Exited(0),
//!             Err(why) => End::Failed(format!("error executing command in container: {why}")),
//!         };
//!         session.ending.finish(end).await;
//!     });
//!     response
//! }
//! ```
//!
//! With a terminal, `session.sizes.next().await` yields resize events. `session.ending.gone()` fires when the client
//! disconnects, which is the only way an attached client leaves. For port-forward, [`server::Forwards::next`] yields one
//! [`server::Forward`] per connection: copy its `data` both ways, and write failures to its `errors`.

pub mod client;
mod pipe;
mod relay;
pub mod server;
mod spdy;
mod status;
mod upgrade;
mod websocket;

pub use pipe::{Duplex, Reader, Writer};
pub use relay::relay;
pub use upgrade::{Refused, Taken};
