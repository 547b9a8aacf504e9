//! Tests with frames recorded from Go, malformed frames, and misbehaving peers.

use std::time::Duration;

use bytes::{BufMut as _, BytesMut};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};

use super::frame::{self, Decoder, Frame, Status};
use super::headers::{Deflater, Headers, dictionary};
use super::{Connection, Malformed, Role};

/// Output of `github.com/moby/spdystream`: two streams, a reply, data, a ping, a reset and `GOAWAY`.
const GO: [&str; 7] = [
    "80030001000000290000000100000000000078f9e3c6a7c26260606004a7b392a2d4c45c6851c29a0a0a6800000000ffff",
    "80030001000000240000000300000000000002651c48d15c04ce0516061606984a8b4b5232f300000000ffff",
    "800300020000000e000000016260606000000000ffff",
    "000000010100000568656c6c6f",
    "800300060000000400000007",
    "80030003000000080000000300000005",
    "80030007000000080000000300000000",
];

fn bytes(hex: &str) -> Vec<u8> {
    let pairs = (0..hex.len()).step_by(2);
    pairs
        .map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap())
        .collect()
}

fn headers(pairs: &[(&str, &str)]) -> Headers {
    let owned = pairs.iter();
    Headers(
        owned
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect(),
    )
}

#[test]
fn the_dictionary_is_that_of_the_specification() {
    let (mut low, mut high) = (1, 0);
    for byte in dictionary() {
        low = (low + u32::from(byte)) % 65521;
        high = (high + low) % 65521;
    }
    assert_eq!(high << 16 | low, 0xe3c6_a7c2, "its checksum");
}

#[test]
fn frames_from_go_decode_at_any_chunk_size() {
    let all: Vec<u8> = GO.iter().flat_map(|hex| bytes(hex)).collect();
    for step in [1, 7, all.len()] {
        let (mut decoder, mut buffer, mut frames) = (Decoder::new(), BytesMut::new(), Vec::new());
        for piece in all.chunks(step) {
            buffer.extend_from_slice(piece);
            while let Some(frame) = decoder.next(&mut buffer).unwrap() {
                frames.push(frame);
            }
        }
        let mut text = Vec::new();
        frames.retain(|frame| match frame {
            Frame::Data { bytes, .. } => {
                text.extend_from_slice(bytes);
                false
            }
            _ => true,
        });
        assert_eq!(text, b"hello");
        let opened = |stream, pairs: &[_]| Frame::Open {
            stream,
            headers: headers(pairs),
            is_last: false,
        };
        assert!(
            frames[1] == opened(3, &[("streamtype", "stdin"), ("port", "8080")])
                || frames[1] == opened(3, &[("port", "8080"), ("streamtype", "stdin")])
        );
        frames.remove(1);
        let expected = [
            opened(1, &[("streamtype", "error")]),
            Frame::Reply {
                stream: 1,
                is_last: false,
            },
            Frame::Ping(7),
            Frame::Reset(3),
            Frame::GoAway,
        ];
        assert_eq!(frames, expected);
    }
}

#[test]
fn written_frames_round_trip() {
    let (mut deflater, mut decoder, mut wire) =
        (Deflater::default(), Decoder::new(), BytesMut::new());
    // Longer than a stored block can be.
    let long = "x".repeat(40_000);
    wire.put(frame::open(
        1,
        &[("Port", "80"), ("long", &long)],
        &mut deflater,
    ));
    wire.put(frame::reply(2, &mut deflater));
    wire.put(frame::open(3, &[("port", "81")], &mut deflater));
    frame::data(3, b"abc", true, &mut wire);
    wire.put(frame::reset(3, Status::Refused));
    let mut frames = Vec::new();
    while let Some(frame) = decoder.next(&mut wire).unwrap() {
        frames.push(frame);
    }
    let opened = |stream, headers| Frame::Open {
        stream,
        headers,
        is_last: false,
    };
    let expected = [
        opened(1, headers(&[("port", "80"), ("long", &long)])),
        Frame::Reply {
            stream: 2,
            is_last: false,
        },
        opened(3, headers(&[("port", "81")])),
        Frame::Data {
            stream: 3,
            bytes: "abc".into(),
            is_last: true,
        },
        Frame::Reset(3),
    ];
    assert_eq!(frames, expected);
}

/// Deterministic pseudo-random bytes.
fn noise(seed: u64) -> impl FnMut() -> u8 {
    let mut state = seed | 1;
    move || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        (state >> 32) as u8
    }
}

#[test]
fn any_bytes_are_read_or_rejected() {
    let good: Vec<u8> = GO.iter().flat_map(|hex| bytes(hex)).collect();
    for seed in 0..2_000 {
        let mut next = noise(seed * 7919 + 3);
        let mut wire = BytesMut::from(&good[..]);
        for _ in 0..=next() % 4 {
            let index = usize::from(next()) % wire.len();
            wire[index] = next();
        }
        let mut decoder = Decoder::new();
        let before = wire.len();
        let mut given = 0;
        while let Ok(Some(frame)) = decoder.next(&mut wire) {
            if let Frame::Data { bytes, .. } = frame {
                given += bytes.len();
            }
        }
        assert!(given <= before);
    }
}

#[test]
fn oversized_frames_and_other_versions_are_rejected() {
    let next = |hex: &str| Decoder::new().next(&mut BytesMut::from(&bytes(hex)[..]));
    assert_eq!(next("8003000100ffffff"), Err(Malformed::TooLong));
    assert_eq!(next("8002000600000004"), Err(Malformed::Version));
    assert_eq!(next("8003000600000000"), Err(Malformed::Short));
    assert_eq!(next("80030001000000"), Ok(None));
}

/// Two ends of one connection.
fn pair() -> (Connection, Connection) {
    let (here, present) = duplex(4096);
    (
        Connection::start(here, Role::Client),
        Connection::start(present, Role::Server),
    )
}

#[tokio::test]
async fn streams_carry_bytes_both_ways_and_end_one_by_one() {
    let (client, mut server) = pair();
    let sent: Vec<u8> = (0..300_000_u32).map(|it| it as u8).collect();
    let copy = sent.clone();
    let echo = tokio::spawn(async move {
        let mut stream = server.accept().await.unwrap();
        assert_eq!(stream.headers.get("streamtype"), "data");
        let mut all = Vec::new();
        stream.io.reader.read_to_end(&mut all).await.unwrap();
        stream.io.writer.write_all(&all).await.unwrap();
        stream.io.writer.shutdown().await.unwrap();
        assert!(server.accept().await.is_none());
    });
    let mut stream = client.open(&[("streamType", "data")]).await.unwrap();
    stream.writer.write_all(&sent).await.unwrap();
    stream.writer.shutdown().await.unwrap();
    let mut back = Vec::new();
    stream.reader.read_to_end(&mut back).await.unwrap();
    assert!(back == copy);
    drop((client, stream));
    echo.await.unwrap();
}

#[tokio::test]
async fn an_unaccepted_stream_is_refused() {
    let (client, mut server) = pair();
    server.refuse_more();
    assert!(client.open(&[]).await.is_err());
    drop(client);
    server.gone().cancelled().await;
    assert!(server.open(&[]).await.is_err());
}

/// Opens a stream from a client that writes raw frames.
async fn raw() -> (DuplexStream, Connection) {
    let (mut here, present) = duplex(4096);
    let server = Connection::start(present, Role::Server);
    let opened = frame::open(1, &[("streamtype", "stdout")], &mut Deflater::default());
    here.write_all(&opened).await.unwrap();
    (here, server)
}

#[tokio::test]
async fn a_peer_that_never_reads_blocks_writers_until_it_disconnects() {
    let (here, mut server) = raw().await;
    let mut stream = server.accept().await.unwrap();
    let writing = tokio::spawn(async move {
        let piece = vec![0; 64 * 1024];
        let mut count = 0;
        while stream.io.writer.write_all(&piece).await.is_ok() {
            count += piece.len();
        }
        count
    });
    // Waits until the buffers are full.
    while server.send_capacity() > 1024 {
        tokio::task::yield_now().await;
    }
    assert!(!writing.is_finished());
    drop(here);
    let written = writing.await.unwrap();
    assert!(written <= 512 * 1024, "{written}");
}

#[tokio::test]
async fn a_ping_flood_is_echoed_or_dropped() {
    let (mut here, server) = raw().await;
    // Far more pings than the reply queue holds, and no reply is read.
    let pings = frame::ping(1).repeat(20_000);
    here.write_all(&pings).await.unwrap();
    assert!(!server.gone().is_cancelled());
    drop(here);
    server.gone().cancelled().await;
}

#[tokio::test]
async fn garbage_ends_a_connection() {
    let (mut here, mut server) = raw().await;
    let mut stream = server.accept().await.unwrap();
    here.write_all(&[0xff; 64]).await.unwrap();
    let within = Duration::from_secs(30);
    let gone = server.gone();
    tokio::time::timeout(within, gone.cancelled())
        .await
        .unwrap();
    assert!(stream.io.writer.write_all(b"x").await.is_err());
    assert_eq!(stream.io.reader.read(&mut [0; 8]).await.unwrap(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_leaves_does_not_wait_forever_for_a_server_that_never_reads() {
    let (here, there) = duplex(4096);
    let client = Connection::start(here, Role::Client);
    let mut server = Connection::start(there, Role::Server);
    let mut stream = client.open(&[]).await.unwrap();
    let _unread = server.accept().await.unwrap();
    let writing = tokio::spawn(async move { stream.write_all(&vec![0; 4 << 20]).await });
    // The paused clock advances only once the buffers are full.
    tokio::time::sleep(Duration::from_secs(1)).await;
    drop(client);
    let written = tokio::time::timeout(Duration::from_secs(3600), writing).await;
    assert!(written.unwrap().unwrap().is_err());
}

#[tokio::test(start_paused = true)]
async fn a_server_notices_a_client_that_leaves_behind_unread_input() {
    let (client, mut server) = pair();
    let mut stream = client.open(&[]).await.unwrap();
    let unread = server.accept().await.unwrap();
    tokio::spawn(async move { stream.write_all(&vec![0; 4 << 20]).await });
    tokio::time::sleep(Duration::from_secs(100)).await;
    let abandoned = unread.io.writer.abandoned();
    assert!(!abandoned.is_cancelled());
    drop(client);
    let noticed = tokio::time::timeout(Duration::from_secs(3600), abandoned.cancelled()).await;
    assert!(noticed.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_finished_server_takes_pings_for_as_long_as_its_client_stays() {
    let (mut here, mut server) = raw().await;
    server.accept().await.unwrap();
    drop(server);
    tokio::time::sleep(Duration::from_secs(3600)).await;
    assert!(here.write_all(&frame::ping(1)).await.is_ok());
}
