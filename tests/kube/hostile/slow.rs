//! Slow clients.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Instant;

use super::*;

/// Connections of each kind.
const MANY: usize = 100;
/// Below the header timeout and the default request timeout, so that neither passes for the timeout under test.
const CUT_OFF_WITHIN: Duration = Duration::from_secs(30);

mod long {
    use super::*;

    #[test]
    fn slow_clients_do_not_block_others() {
        let fixture = Fixture::new();
        let anonymous = fixture.cluster.client(None);
        let mut held = Vec::new();
        let mut silent = Vec::new();
        for number in 0..MANY {
            // No handshake, or the beginning of one.
            let mut socket = TcpStream::connect(&fixture.cluster.address).unwrap();
            if number % 2 == 0 {
                socket.write_all(&[22, 3, 1, 2]).unwrap();
            }
            silent.push(socket);
            for begin in ["", "G", "GET /healthz HTTP/1.1\r\nHost: x\r\nX: "] {
                let mut wire = anonymous.connect().unwrap();
                // Nothing is sent before the handshake is over.
                wire.write(begin.as_bytes()).unwrap();
                held.push(wire);
            }
        }
        let long = "Content-Length: 1000000\r\nContent-Type: application/json\r\n";
        let mut bodies: Vec<Wire> = (0..MANY)
            .map(|_| {
                let mut wire = fixture.admin.connect().unwrap();
                let head = format!("POST {MAPS}?timeout=2s HTTP/1.1\r\nHost: x\r\n{long}\r\n{{");
                wire.write(head.as_bytes()).unwrap();
                wire
            })
            .collect();
        fixture.serves("meanwhile");
        // Trickling bytes does not extend the timeout.
        let began = Instant::now();
        for wire in &mut bodies {
            let _ = wire.write(b" ");
        }
        for wire in &mut bodies {
            let reply = wire.reply("POST").unwrap();
            assert_eq!(reply.code, 504, "{}", reply.text());
            assert_eq!(
                reply.message(),
                "Timeout: request did not complete within the allotted timeout"
            );
            assert_eq!(reply.value()["reason"], "Timeout");
        }
        assert!(began.elapsed() < CUT_OFF_WITHIN, "{:?}", began.elapsed());
        for wire in &mut bodies {
            assert!(is_closed(wire, CUT_OFF_WITHIN));
        }
        // The TLS handshake times out after ten seconds.
        for socket in &mut silent {
            socket.set_read_timeout(Some(CUT_OFF_WITHIN)).unwrap();
            let mut rest = Vec::new();
            let ended = socket.read_to_end(&mut rest);
            assert!(
                !ended.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock),
                "the connection is still open"
            );
        }
        drop(held);
        fixture.finish("slow clients");
    }

    #[test]
    fn endless_bodies_and_headers_are_cut_off() {
        let fixture = Fixture::new();
        let chunk = format!("10000\r\n{}\r\n", " ".repeat(0x10000));
        let mut wire = fixture.admin.connect().unwrap();
        let head = format!(
            "POST {MAPS} HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\nContent-Type: application/json\r\n\r\n"
        );
        wire.write(head.as_bytes()).unwrap();
        let mut sent = 0;
        // The server stops reading at the body size limit.
        while sent < 1000 && wire.write(chunk.as_bytes()).is_ok() {
            sent += 1;
        }
        assert!(sent < 1000, "{sent} chunks were accepted");
        if let Ok(reply) = wire.reply("POST") {
            assert_eq!(reply.code, 413, "{}", reply.text());
        }
        let mut wire = fixture.admin.connect().unwrap();
        wire.write(b"GET /healthz HTTP/1.1\r\nHost: x\r\n").unwrap();
        let header = format!("X-{}: {}\r\n", "a".repeat(1000), "b".repeat(7000));
        let mut sent = 0;
        while sent < 2000 && wire.write(header.as_bytes()).is_ok() {
            sent += 1;
        }
        assert!(sent < 2000, "{sent} headers were accepted");
        let mut wire = fixture.admin.connect().unwrap();
        let many: String = (0..5000)
            .map(|number| format!("X-{number}: y\r\n"))
            .collect();
        let request = format!("GET /healthz HTTP/1.1\r\nHost: x\r\n{many}\r\n");
        if wire.write(request.as_bytes()).is_ok()
            && let Ok(reply) = wire.reply("GET")
        {
            assert_eq!(reply.code, 431, "{}", reply.text());
        }
        let mut wire = fixture.admin.connect().unwrap();
        let path = format!("/api/v1/pods?labelSelector={}", "a,".repeat(500_000));
        if wire
            .write(&fixture.admin.request("GET", &path, &[], b""))
            .is_ok()
            && let Ok(reply) = wire.reply("GET")
        {
            assert!(matches!(reply.code, 400 | 414 | 431), "{}", reply.code);
        }
        fixture.finish("endless requests");
    }

    #[test]
    fn slow_large_bodies_are_not_all_buffered() {
        // The first bodies must not time out before the others have arrived.
        let fixture = Fixture::within("10s");
        let most = vec![b' '; 3 * 1024 * 1024 - 1];
        let head = format!(
            "POST {MAPS} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n",
            most.len() + 1
        );
        let mut held: Vec<Wire> = (0..100)
            .map(|_| {
                let mut wire = fixture.admin.connect().unwrap();
                wire.write(head.as_bytes()).unwrap();
                // Some are rejected during the upload.
                let _ = wire.write(&most);
                wire
            })
            .collect();
        fixture.serves("meanwhile");
        let with = fixture.cluster.memory();
        assert!(
            with < fixture.before + GROWTH_MAX,
            "{} MiB",
            with / 1024 / 1024
        );
        let mut codes = std::collections::BTreeMap::new();
        for wire in &mut held {
            wire.wait_for(CUT_OFF_WITHIN);
            // A rejected client that kept sending was disconnected.
            let code = wire.reply("POST").map_or(0, |reply| reply.code);
            *codes.entry(code).or_insert(0) += 1;
        }
        println!("{codes:?}");
        assert!(
            codes.keys().all(|code| [0, 429, 504].contains(code)),
            "{codes:?}"
        );
        assert!(codes.contains_key(&504) && codes.len() > 1, "{codes:?}");
        drop(held);
        fixture.finish("large bodies");
    }
}
