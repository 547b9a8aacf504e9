//! The access log: a line of JSON for each request, written when its response ends.

use std::io::Write;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use http::header::{HOST, REFERER, USER_AGENT};
use http::request::Parts;
use jiff::Timestamp;
use parking_lot::Mutex;
use percent_encoding::{AsciiSet, CONTROLS, percent_encode};
use serde::Serialize;

use crate::rule::Owner;

/// The other characters need no escaping in JSON, so the limits below keep a line within that of a daemon's log.
const ESCAPED: &AsciiSet = &CONTROLS.add(b'"').add(b'\\');
const MAX_TARGET: usize = 1536;
const MAX_FIELD: usize = 384;
/// nginx's status for a client that leaves before the response.
const CLIENT_GONE: u16 = 499;

pub(super) type Sink = Arc<Mutex<Box<dyn Write + Send>>>;

/// Dropping it writes its line.
#[derive(Serialize)]
pub(super) struct Record {
    msg: &'static str,
    time: String,
    client: IpAddr,
    method: String,
    host: String,
    target: String,
    protocol: String,
    pub(super) status: u16,
    /// Of the response's body.
    pub(super) bytes: u64,
    seconds: f64,
    route: Option<Owner>,
    pub(super) endpoint: Option<SocketAddr>,
    referer: String,
    user_agent: String,
    #[serde(skip)]
    started: Instant,
    #[serde(skip)]
    sink: Sink,
}

impl Record {
    pub(super) fn new(
        sink: &Sink,
        request: &Parts,
        client: IpAddr,
        route: Option<&Owner>,
    ) -> Box<Self> {
        let [host, referer, user_agent] = [HOST, REFERER, USER_AGENT].map(|name| {
            request
                .headers
                .get(name)
                .map(|it| text(it.as_bytes(), MAX_FIELD))
                .unwrap_or_default()
        });
        Box::new(Self {
            msg: "access",
            time: format!("{:.3}", Timestamp::now()),
            client,
            method: text(request.method.as_str().as_bytes(), MAX_FIELD),
            host,
            target: text(request.uri.to_string().as_bytes(), MAX_TARGET),
            protocol: format!("{:?}", request.version),
            status: CLIENT_GONE,
            bytes: 0,
            seconds: 0.0,
            route: route.cloned(),
            endpoint: None,
            referer,
            user_agent,
            started: Instant::now(),
            sink: sink.clone(),
        })
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        self.seconds = (self.started.elapsed().as_secs_f64() * 1e3).round() / 1e3;
        if let Ok(line) = serde_json::to_string(self) {
            // A failed write to the log cannot be reported anywhere.
            let _ = self.sink.lock().write_all((line + "\n").as_bytes());
        }
    }
}

fn text(bytes: &[u8], limit: usize) -> String {
    percent_encode(bytes, ESCAPED)
        .flat_map(str::chars)
        .take(limit)
        .collect()
}
