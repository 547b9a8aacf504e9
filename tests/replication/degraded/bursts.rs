//! Clients that send tens of thousands of requests at once, each in a frame of its own, as Go's client does.

use std::io::{BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use harness::{Cluster, DEADLINE, Server};
use prost::Message;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::lease_client::LeaseClient;
use proto::etcdserverpb::watch_request::RequestUnion;

use super::{lead_by_first, options};
use crate::{SERIAL, load};

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;
const WINDOW_UPDATE: u8 = 8;
const ACK: u8 = 1;
const END_HEADERS: u8 = 4;
const CANCEL: u32 = 8;
const KEEP_ALIVE: &str = "/etcdserverpb.Lease/LeaseKeepAlive";

/// Frames to be sent in one write. HTTP/2 libraries would join the messages into large frames.
struct Burst(Vec<u8>);

impl Burst {
    fn new() -> Self {
        let mut burst = Self(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec());
        // The largest windows, so that responses never wait.
        burst.frame(SETTINGS, 0, 0, &[0, 4, 0x7f, 0xff, 0xff, 0xff]);
        burst.frame(SETTINGS, ACK, 0, &[]);
        burst.frame(WINDOW_UPDATE, 0, 0, &(1_u32 << 30).to_be_bytes());
        burst
    }

    fn frame(&mut self, kind: u8, flags: u8, stream: u32, payload: &[u8]) {
        self.0.extend(&(payload.len() as u32).to_be_bytes()[1..]);
        self.0.extend([kind, flags]);
        self.0.extend(stream.to_be_bytes());
        self.0.extend(payload);
    }

    fn call(&mut self, stream: u32, path: &str) {
        // From HPACK's static table: POST, http, and the names :path and content-type.
        let mut block = vec![0x83, 0x86, 4, path.len() as u8];
        block.extend(path.as_bytes());
        block.extend(b"\x0f\x10\x10application/grpc");
        self.frame(HEADERS, END_HEADERS, stream, &block);
    }

    fn message(&mut self, stream: u32, message: &impl Message) {
        let mut payload = vec![0];
        payload.extend((message.encoded_len() as u32).to_be_bytes());
        payload.extend(message.encode_to_vec());
        self.frame(DATA, 0, stream, &payload);
    }

    /// Sends everything, and returns the first `count` responses on `stream`.
    fn exchange<T: Message + Default>(self, endpoint: &str, stream: u32, count: usize) -> Vec<T> {
        let mut socket = TcpStream::connect(endpoint).unwrap();
        socket.set_read_timeout(Some(DEADLINE)).unwrap();
        let mut reader = BufReader::new(socket.try_clone().unwrap());
        // A closed connection shows in what is read.
        let writing = std::thread::spawn(move || drop(socket.write_all(&self.0)));
        let (mut unread, mut responses) = (Vec::new(), Vec::new());
        while responses.len() < count {
            let mut head = [0; 9];
            reader.read_exact(&mut head).unwrap();
            let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
            reader.read_exact(&mut payload).unwrap();
            assert_ne!(head[3], GOAWAY, "{}", String::from_utf8_lossy(&payload));
            if head[3] == DATA && head[5..] == stream.to_be_bytes() {
                unread.extend(payload);
            }
            let mut rest = &unread[..];
            while let Some(([_, length @ ..], body)) = rest.split_first_chunk::<5>()
                && let Some((message, after)) =
                    body.split_at_checked(u32::from_be_bytes(*length) as usize)
            {
                responses.push(T::decode(message).unwrap());
                rest = after;
            }
            unread = rest.to_vec();
        }
        writing.join().unwrap();
        responses
    }
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn renewals_on_one_stream_share_quorum_rounds() {
        const RENEWALS: i64 = 30_000;
        const GRANTED: i64 = 50;
        const TTL: i64 = 240;
        let _serial = SERIAL.lock().await;
        let cluster = Cluster::start(options()).unwrap();
        lead_by_first(&cluster).await;
        let mut leases = LeaseClient::new(load::connection(&cluster.client_url(0)));
        for id in RENEWALS - GRANTED + 1..=RENEWALS {
            let request = pb::LeaseGrantRequest { id, ttl: TTL };
            leases.lease_grant(request).await.unwrap();
        }
        // With one round per renewal, the granted leases would be reached after ten minutes.
        cluster.links().delay(Duration::from_millis(10));
        for member in [0, 1] {
            let mut burst = Burst::new();
            burst.call(1, KEEP_ALIVE);
            (1..=RENEWALS).for_each(|id| burst.message(1, &pb::LeaseKeepAliveRequest { id }));
            let responses: Vec<pb::LeaseKeepAliveResponse> =
                burst.exchange(&cluster.endpoint(member), 1, RENEWALS as usize);
            let expected =
                (1..=RENEWALS).map(|id| (id, if id > RENEWALS - GRANTED { TTL } else { 0 }));
            assert!(responses.iter().map(|r| (r.id, r.ttl)).eq(expected));
        }
    }

    #[test]
    fn a_burst_of_watch_requests_keeps_its_connection() {
        const WATCHES: i64 = 20_000;
        let server = Server::start(harness::binary("etcd").unwrap(), &[]).unwrap();
        let mut burst = Burst::new();
        burst.call(1, "/etcdserverpb.Watch/Watch");
        let create = |watch_id| {
            RequestUnion::CreateRequest(pb::WatchCreateRequest {
                key: "k".into(),
                watch_id,
                ..Default::default()
            })
        };
        let cancel = |watch_id| RequestUnion::CancelRequest(pb::WatchCancelRequest { watch_id });
        for request in (1..=WATCHES).map(create).chain((1..=WATCHES).map(cancel)) {
            let request_union = Some(request);
            burst.message(1, &pb::WatchRequest { request_union });
        }
        let responses: Vec<pb::WatchResponse> =
            burst.exchange(&server.endpoint(), 1, 2 * WATCHES as usize);
        let canceled = responses.iter().filter(|response| response.canceled);
        assert!(canceled.map(|response| response.watch_id).eq(1..=WATCHES));
    }

    #[test]
    fn a_burst_of_canceled_calls_keeps_its_connection() {
        const LAST: u32 = 40_001;
        let server = Server::start(harness::binary("etcd").unwrap(), &[]).unwrap();
        let mut burst = Burst::new();
        for stream in (1..LAST).step_by(2) {
            burst.call(stream, "/etcdserverpb.KV/Range");
            burst.frame(RST_STREAM, 0, stream, &CANCEL.to_be_bytes());
        }
        burst.call(LAST, KEEP_ALIVE);
        burst.message(LAST, &pb::LeaseKeepAliveRequest { id: 7 });
        let responses: Vec<pb::LeaseKeepAliveResponse> =
            burst.exchange(&server.endpoint(), LAST, 1);
        assert_eq!(responses[0].id, 7);
    }

    #[test]
    fn a_burst_for_a_call_that_has_failed_keeps_its_connection() {
        let server = Server::start(harness::binary("etcd").unwrap(), &[]).unwrap();
        let mut burst = Burst::new();
        burst.call(1, KEEP_ALIVE);
        // A message that does not decode.
        burst.frame(DATA, 0, 1, &[0, 0, 0, 0, 1, 0xff]);
        (1..=60_000).for_each(|id| burst.message(1, &pb::LeaseKeepAliveRequest { id }));
        burst.call(3, KEEP_ALIVE);
        burst.message(3, &pb::LeaseKeepAliveRequest { id: 7 });
        let responses: Vec<pb::LeaseKeepAliveResponse> = burst.exchange(&server.endpoint(), 3, 1);
        assert_eq!(responses[0].id, 7);
    }

    #[tokio::test]
    async fn long_request_headers_are_accepted() {
        let server = Server::start(harness::binary("etcd").unwrap(), &[]).unwrap();
        let mut leases = LeaseClient::new(load::connection(&server.client_url()));
        let mut request = tonic::Request::new(pb::LeaseGrantRequest { id: 1, ttl: 60 });
        let baggage = "x".repeat(100_000).parse().unwrap();
        request.metadata_mut().insert("baggage", baggage);
        assert_eq!(leases.lease_grant(request).await.unwrap().get_ref().id, 1);
    }
}
