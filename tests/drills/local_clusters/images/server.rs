//! A registry that has the laptop's image as tag 1 of every repository, and that also serves as an HTTP proxy to itself.

use std::fs;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};

use harness::{Registry, wait_until};

use crate::laptop::Laptop;

/// `me:secret`, which the repository `private` requires. The repository `teaser` requires it only for its layer.
pub(super) const LOGIN: &str = "bWU6c2VjcmV0";

/// It serves until the test's process ends.
#[derive(Default)]
pub(super) struct Server {
    files: PathBuf,
    layer: Vec<u8>,
    pub(super) layer_downloads: AtomicUsize,
    pub(super) config_downloads: AtomicUsize,
    /// Delays the responses for the layer.
    pub(super) is_paused: AtomicBool,
}

impl Server {
    pub(super) fn new(laptop: &Laptop) -> Arc<Self> {
        Arc::new(Self {
            files: Registry::start(laptop.home())
                .unwrap()
                .files()
                .join("v2/busybox"),
            layer: fs::read(laptop.home().join("layer.tar")).unwrap(),
            ..Self::default()
        })
    }

    pub(super) fn listen(self: &Arc<Self>, address: &str) {
        let listener = TcpListener::bind(address).unwrap();
        let server = Arc::clone(self);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let server = Arc::clone(&server);
                std::thread::spawn(move || server.serve(&stream));
            }
        });
    }

    fn serve(&self, mut stream: &TcpStream) -> io::Result<()> {
        let mut reader = BufReader::new(stream);
        if !reader
            .fill_buf()?
            .first()
            .is_some_and(u8::is_ascii_uppercase)
        {
            return write_head(stream, "400 Bad Request", 0);
        }
        let lines = reader.lines().map_while(Result::ok);
        let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
        let target = head[0].split([' ', '?']).nth(1).unwrap();
        let (repository, path) = target
            .split_once("/v2/")
            .unwrap()
            .1
            .split_once('/')
            .unwrap();
        if let Some(host) = repository.strip_prefix("moved-to-") {
            let status = format!("307 Moved\r\nLocation: http://{host}:5001/v2/app/{path}");
            return write_head(stream, &status, 0);
        }
        let Ok(body) = fs::read(self.files.join(path)) else {
            return write_head(stream, "404 Not Found", 0);
        };
        let is_layer = body == self.layer;
        let needs_login = repository == "private" || (repository == "teaser" && is_layer);
        if needs_login && !head.iter().any(|line| line.ends_with(LOGIN)) {
            return write_head(stream, "401 Unauthorized\r\nWWW-Authenticate: Basic", 0);
        }
        write_head(stream, "200 OK", body.len())?;
        if head[0].starts_with("HEAD") {
            return Ok(());
        }
        if is_layer {
            self.layer_downloads.fetch_add(1, SeqCst);
            wait_until(|| !self.is_paused.load(SeqCst));
        } else if path.starts_with("blobs/") {
            self.config_downloads.fetch_add(1, SeqCst);
        }
        stream.write_all(&body)
    }
}

fn write_head(mut stream: &TcpStream, status: &str, length: usize) -> io::Result<()> {
    write!(
        stream,
        "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n"
    )
}
