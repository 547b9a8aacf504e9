//! SPDY connections, as server and as client, with a peer that sends the input.
//!
//! The first byte of an input holds the flags below, and the second limits the size of a read. Frames follow.

use std::sync::LazyLock;

use tokio::io::{self, AsyncWriteExt as _};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;

use crate::Target;
use crate::archive::stored_blocks;
use crate::included::streams::spdy::{Connection, Role};
use crate::pipe::Duplex;

pub(crate) const TARGET: Target = Target { seeds, run };

/// The connection is a client, and opens a stream.
const CLIENT: u8 = 1;
/// The header blocks are plain, and the target compresses them.
const PLAIN: u8 = 2;
/// The connection accepts only one stream.
const REFUSING: u8 = 4;

const SYN_STREAM: u8 = 1;
const SYN_REPLY: u8 = 2;
const HEADERS: u8 = 8;
/// The start of a zlib stream that needs SPDY's dictionary, whose Adler-32 checksum this holds.
const ZLIB_HEADER: [u8; 6] = [0x78, 0xbb, 0xe3, 0xc6, 0xa7, 0xc2];

fn seeds() -> Vec<Vec<u8>> {
    let headers = b"\0\0\0\x01\0\0\0\x0astreamType\0\0\0\x05stdin";
    let mut seeds = Vec::new();
    for (flags, id) in [(0, 1), (REFUSING, 1), (CLIENT, 2)] {
        let open = |id| {
            control(
                SYN_STREAM,
                &[&[0, 0, 0, id, 0, 0, 0, 0, 0, 0][..], headers].concat(),
            )
        };
        let frames = [
            open(id),
            open(id + 2),
            control(SYN_REPLY, &[0, 0, 0, 1, 0, 0, 0, 0]),
            control(HEADERS, &[&[0, 0, 0, id][..], headers].concat()),
            b"\0\0\0\x01\0\0\0\x05hello\0\0\0\x01\x01\0\0\0".to_vec(),
            // PING, WINDOW_UPDATE, RST_STREAM and GOAWAY.
            control(6, &[0, 0, 0, 1]),
            control(9, &[0, 0, 0, 1, 0, 0, 1, 0]),
            control(3, &[0, 0, 0, id + 2, 0, 0, 0, 5]),
            control(7, &[0; 8]),
        ]
        .concat();
        let compressed = compress_headers(&frames);
        assert!(
            converse(flags, 16, compressed.clone()) > 0,
            "the seed delivers no data"
        );
        seeds.push([vec![flags, 255], compressed].concat());
        seeds.push([vec![flags | PLAIN, 16], frames].concat());
    }
    seeds
}

fn run(input: &[u8]) {
    let [flags, read_size, frames @ ..] = input else {
        return;
    };
    let sent = match flags & PLAIN {
        0 => frames.to_vec(),
        _ => compress_headers(frames),
    };
    let length = sent.len() as u64;
    let delivered = converse(*flags, *read_size, sent);
    assert!(delivered <= length, "streams got more bytes than were sent");
}

/// Runs a connection until the peer has sent everything and closed it. Returns how many bytes its streams received.
fn converse(flags: u8, read_size: u8, sent: Vec<u8>) -> u64 {
    static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
        let runtime = Builder::new_current_thread().enable_time().build();
        runtime.expect("a runtime without I/O starts")
    });
    RUNTIME.block_on(async {
        let is_client = flags & CLIENT != 0;
        let (ours, mut peer) = io::duplex(usize::from(read_size).pow(2) / 8 + 1);
        let role = if is_client {
            Role::Client
        } else {
            Role::Server
        };
        let mut connection = Connection::start(io::join(ours, io::sink()), role);
        let mut tasks = JoinSet::new();
        tasks.spawn(async move {
            // The connection ends at the first malformed frame.
            let _ = peer.write_all(&sent).await;
            0
        });
        if is_client && let Ok(stream) = connection.open(&[("streamType", "stdout")]).await {
            tasks.spawn(echo(stream));
        }
        let mut last = 0;
        while let Some(stream) = connection.accept().await {
            assert!(stream.id > last, "a stream ID was reused");
            assert_eq!(
                stream.id % 2 == 0,
                is_client,
                "the peer opened one of our streams"
            );
            last = stream.id;
            tasks.spawn(echo(stream.io));
            if flags & REFUSING != 0 {
                connection.refuse_more();
            }
        }
        connection.gone().cancelled().await;
        tasks.join_all().await.into_iter().sum()
    })
}

async fn echo(mut stream: Duplex) -> u64 {
    let mut received = Vec::new();
    // The peer may reset a stream at any time.
    let _ = io::AsyncReadExt::read_to_end(&mut stream.reader, &mut received).await;
    let _ = stream.writer.write_all(&received).await;
    received.len() as u64
}

fn control(kind: u8, payload: &[u8]) -> Vec<u8> {
    let length = (payload.len() as u64).to_be_bytes();
    [&[0x80, 3, 0, kind, 0][..], &length[5..], payload].concat()
}

/// Puts the header blocks of frames into one zlib stream. The rest stays as it is.
fn compress_headers(mut frames: &[u8]) -> Vec<u8> {
    let (mut compressed, mut start) = (Vec::new(), &ZLIB_HEADER[..]);
    while let Some((head, rest)) = frames.split_first_chunk::<8>() {
        let length = u32::from_be_bytes([0, head[5], head[6], head[7]]);
        let Some((payload, rest)) = rest.split_at_checked(length as usize) else {
            break;
        };
        let parts = match head[..4] {
            [0x80, 3, 0, SYN_STREAM] => payload.split_at_checked(10),
            [0x80, 3, 0, SYN_REPLY | HEADERS] => payload.split_at_checked(4),
            _ => None,
        };
        compressed.extend(match parts {
            Some((fields, block)) => {
                let payload = [fields, std::mem::take(&mut start), &stored_blocks(block)];
                let mut frame = control(head[3], &payload.concat());
                frame[4] = head[4];
                frame
            }
            None => [head, payload].concat(),
        });
        frames = rest;
    }
    [&compressed, frames].concat()
}
