//! An S3 server for tests, with one bucket, `backups`, in memory. It checks the access key, not signatures, and
//! requires checksums like a bucket with Object Lock.

#![allow(
    clippy::unwrap_used,
    clippy::missing_panics_doc,
    reason = "a test that cannot unwrap has failed"
)]

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest as _, Md5};
use parking_lot::Mutex;
use url::Url;

/// The content of a credentials file that the server accepts.
pub const CREDENTIALS: &str =
    "[default]\naws_access_key_id = known\naws_secret_access_key = hidden\n";
/// Objects in one page of a listing.
const PAGE: usize = 2;

/// The content of the bucket, and its faults.
#[derive(Default)]
pub struct State {
    /// The objects by key.
    pub objects: BTreeMap<String, Vec<u8>>,
    /// The parts of the unfinished upload.
    pub parts: BTreeMap<u16, Vec<u8>>,
    /// The key of the unfinished upload.
    pub upload: Option<String>,
    /// This many requests fail, of those whose method or target has each of these words.
    pub failing: (&'static str, usize),
    /// Their status and error code; 503 by default.
    pub failure: Option<(u16, &'static str)>,
    /// This many responses end before their last byte.
    pub truncated: usize,
    /// Whether the host name selects the bucket, instead of the path.
    pub is_virtual_host: bool,
}

/// Starts a server on loopback, and returns its URL and state.
pub fn start() -> (String, Arc<Mutex<State>>) {
    start_at("127.0.0.1")
}

/// Starts a server at an address of the test's own network namespace.
pub fn start_at(address: &str) -> (String, Arc<Mutex<State>>) {
    let listener = TcpListener::bind((address, 0)).unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let state = Arc::new(Mutex::new(State::default()));
    let shared = state.clone();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            // A client may be stopped in the middle of a request.
            let _ = serve(&stream, &shared);
        }
    });
    (url, state)
}

fn serve(mut stream: &TcpStream, state: &Mutex<State>) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    let lines = reader.by_ref().lines().map_while(Result::ok);
    let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
    let length = head
        .iter()
        .find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.map_or(0, |it| it.parse().unwrap())];
    reader.read_exact(&mut body)?;
    let words: Vec<&str> = head
        .iter()
        .take(1)
        .flat_map(|line| line.split(' '))
        .collect();
    let [method, target, _] = words[..] else {
        return Ok(());
    };
    let checksum = format!("content-md5: {}", STANDARD.encode(Md5::digest(&body)));
    let mut state = state.lock();
    let (status, mut body) = match method == "PUT" && !head.contains(&checksum) {
        true => (400, b"<Error><Code>InvalidRequest</Code></Error>".to_vec()),
        false => state.respond(method, target, body),
    };
    let length = body.len();
    if state.truncated > 0 {
        state.truncated -= 1;
        body.pop();
    }
    drop(state);
    write!(
        stream,
        "HTTP/1.1 {status} \r\nconnection: close\r\netag: \"tag\"\r\ncontent-length: {length}\r\n\r\n"
    )?;
    stream.write_all(&body)
}

impl State {
    fn respond(&mut self, method: &str, target: &str, body: Vec<u8>) -> (u16, Vec<u8>) {
        let error = |status, code| {
            let text = format!("<Error><Code>{code}</Code><Request>{target}</Request></Error>");
            (status, text.into_bytes())
        };
        let url = Url::parse(&format!("http://mock{target}")).unwrap();
        let query: BTreeMap<String, String> = url.query_pairs().into_owned().collect();
        if !query["X-Amz-Credential"].starts_with("known/") {
            return error(403, "InvalidAccessKeyId");
        }
        let is_in_request = |word| method == word || target.contains(word);
        if self.failing.1 > 0 && self.failing.0.split(' ').all(is_in_request) {
            self.failing.1 -= 1;
            let (status, code) = self.failure.unwrap_or((503, "SlowDown"));
            return error(status, code);
        }
        let bucket = if self.is_virtual_host {
            "/"
        } else {
            "/backups/"
        };
        let Some(key) = url.path().strip_prefix(bucket) else {
            return error(404, "NoSuchBucket");
        };
        let mut text = String::new();
        match (method, query.contains_key("uploadId")) {
            ("GET", _) if query.contains_key("uploads") => {
                let upload =
                    |key| format!("<Upload><Key>{key}</Key><UploadId>id</UploadId></Upload>");
                text.extend(self.upload.iter().map(upload));
            }
            ("GET", _) if key.is_empty() => text = self.list(&query),
            ("GET", _) => {
                let object = self.objects.get(key);
                return object.map_or(error(404, "NoSuchKey"), |it| (200, it.clone()));
            }
            ("PUT", false) => drop(self.objects.insert(key.to_owned(), body)),
            ("PUT", true) => drop(
                self.parts
                    .insert(query["partNumber"].parse().unwrap(), body),
            ),
            ("POST", false) => {
                self.upload = Some(key.to_owned());
                text.push_str("<Result><UploadId>id</UploadId></Result>");
            }
            ("POST", true) => {
                self.upload = None;
                let parts = std::mem::take(&mut self.parts);
                let listed = String::from_utf8(body).unwrap().matches("<Part>").count();
                assert_eq!(listed, parts.len());
                self.objects
                    .insert(key.to_owned(), parts.into_values().flatten().collect());
            }
            ("DELETE", false) => drop(self.objects.remove(key)),
            ("DELETE", true) => (self.upload, self.parts) = Default::default(),
            _ => return error(405, "MethodNotAllowed"),
        }
        (200, text.into_bytes())
    }

    fn list(&self, query: &BTreeMap<String, String>) -> String {
        let first = query.get("continuation-token").unwrap_or(&query["prefix"]);
        let objects = self.objects.range(first.clone()..);
        let mut objects = objects.take_while(|it| it.0.starts_with(&query["prefix"]));
        let mut text = String::new();
        for (key, object) in objects.by_ref().take(PAGE) {
            text += &format!(
                "<Contents><Key>{key}</Key><ETag/><LastModified/><Size>{}</Size></Contents>",
                object.len()
            );
        }
        if let Some((key, _)) = objects.next() {
            text += &format!("<NextContinuationToken>{key}</NextContinuationToken>");
        }
        format!("<ListBucketResult>{text}</ListBucketResult>")
    }
}
