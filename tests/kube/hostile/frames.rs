//! HTTP/2 abuse.

use harness::wait_until;

use super::*;

/// The HTTP/2 connection preface, with empty settings.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
const HEADERS: u8 = 1;
const RESET: u8 = 3;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const CONTINUATION: u8 = 9;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    let mut frame = length[1..].to_vec();
    frame.extend([kind, flags]);
    frame.extend(stream.to_be_bytes());
    frame.extend(payload);
    frame
}

/// A block of headers, each of them literal.
fn block(headers: &[(&str, &str)]) -> Vec<u8> {
    let mut block = Vec::new();
    for (name, value) in headers {
        block.push(0);
        for text in [name, value] {
            block.push(u8::try_from(text.len()).unwrap());
            block.extend(text.as_bytes());
        }
    }
    block
}

fn list() -> Vec<u8> {
    block(&[
        (":method", "GET"),
        (":scheme", "https"),
        (":authority", "x"),
        (":path", "/api/v1/namespaces"),
    ])
}

/// Sends chunks until a write fails, and returns how many were sent.
fn send(wire: &mut Wire, chunks: impl Iterator<Item = Vec<u8>>) -> usize {
    wire.write(PREFACE).unwrap();
    chunks.take_while(|chunk| wire.write(chunk).is_ok()).count()
}

fn connect(fixture: &Fixture) -> Wire {
    let ca = &fixture.cluster.certificates().ca.cert_pem;
    let identity = fixture.cluster.admin_identity();
    let client = Client::with_protocol(&fixture.cluster.address, ca, Some(&identity), b"h2");
    client.connect().unwrap()
}

mod long {
    use super::*;

    #[test]
    fn rapid_reset_closes_the_connection() {
        let fixture = Fixture::new();
        let request = list();
        let mut held = Vec::new();
        for _ in 0..8 {
            let mut wire = connect(&fixture);
            let chunks = (0..50_000_u32).map(|number| {
                let stream = 2 * number + 1;
                let mut chunk = frame(HEADERS, END_HEADERS | END_STREAM, stream, &request);
                chunk.extend(frame(RESET, 0, stream, &8_u32.to_be_bytes()));
                chunk
            });
            let taken = send(&mut wire, chunks);
            assert!(taken < 50_000, "all streams were accepted");
            held.push(wire);
            fixture.serves(&format!("meanwhile-{}", held.len()));
        }
        drop(held);
        fixture.finish("rapid reset");
    }

    #[test]
    fn frame_floods_close_the_connection() {
        let fixture = Fixture::new();
        let part = vec![0x40; 16_000];
        let mut endless = vec![frame(HEADERS, 0, 1, &part)];
        endless.extend((0..2000).map(|_| frame(CONTINUATION, 0, 1, &part)));
        let mut wire = connect(&fixture);
        let taken = send(&mut wire, endless.into_iter());
        assert!(taken < 2000, "{taken} frames of one header were accepted");
        // The acknowledgements queue up if the client does not read them.
        for kind in [PING, SETTINGS] {
            let payload = if kind == PING { vec![0; 8] } else { Vec::new() };
            let mut wire = connect(&fixture);
            let chunks = (0..200_000).map(|_| frame(kind, 0, 0, &payload));
            let _ = send(&mut wire, chunks);
            fixture.serves(&format!("meanwhile-{kind}"));
        }
        // More streams than a connection may have, each with a body that never arrives.
        let mut wire = connect(&fixture);
        let path = format!("{MAPS}?timeout=2s");
        let post = block(&[
            (":method", "POST"),
            (":scheme", "https"),
            (":authority", "x"),
            (":path", path.as_str()),
            ("content-type", "application/json"),
        ]);
        let chunks = (0..5000_u32).map(|number| frame(HEADERS, END_HEADERS, 2 * number + 1, &post));
        let _ = send(&mut wire, chunks);
        fixture.serves("streams");
        wait_until(|| fixture.cluster.memory() < fixture.before + GROWTH_MAX);
        fixture.finish("floods");
    }
}
