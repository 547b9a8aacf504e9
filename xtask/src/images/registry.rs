//! A read-only registry: the pull side of the OCI distribution API, over plain HTTP.
//!
//! It uses a thread per connection and a connection per request, because an HTTP server crate would have to be built
//! before every `cargo xtask` command.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;

use anyhow::Context as _;
use rustix::net::Shutdown;
use serde_json::{Value, json};

use super::{Blob, MANIFEST_TYPE, Manifest};

/// The longest request head that is read, in bytes.
const HEAD_MAX: u64 = 64 * 1024;

/// A running registry. Dropping it stops it.
pub(crate) struct Registry {
    listener: TcpListener,
    address: SocketAddr,
}

/// The manifest that a client requests.
pub(crate) struct Reference<'a> {
    /// The registry in the image's name, if the client uses this one as its mirror.
    pub(crate) registry: Option<&'a str>,
    /// For example `e2e-test-images/busybox`.
    pub(crate) repository: &'a str,
    /// The tag, or a digest that has not been served before.
    pub(crate) tag: &'a str,
}

struct Server<R> {
    resolve: R,
    /// Every manifest that has been resolved, and its blobs, by digest.
    blobs: Mutex<HashMap<String, Blob>>,
    log: File,
}

impl Registry {
    /// Serves the manifests that `resolve` returns, and writes a line for each request to the file `log`.
    pub(crate) fn start<R>(listener: TcpListener, log: &Path, resolve: R) -> anyhow::Result<Self>
    where
        R: Fn(&Reference<'_>) -> anyhow::Result<Option<Manifest>> + Send + Sync + 'static,
    {
        let server = Arc::new(Server {
            resolve,
            blobs: Mutex::default(),
            log: File::create(log)
                .with_context(|| format!("failed to create {}", log.display()))?,
        });
        let accepting = listener.try_clone()?;
        thread::spawn(move || {
            for stream in accepting.incoming().map_while(Result::ok) {
                let server = Arc::clone(&server);
                thread::spawn(move || {
                    if let Err(error) = server.serve(&stream) {
                        server.log(&format!("failed to serve a request: {error:#}"));
                    }
                });
            }
        });
        let address = listener.local_addr()?;
        Ok(Self { listener, address })
    }

    /// Writes a directory in the layout of containerd's `certs.d` that directs the pulls from every registry to this
    /// one at the address `ip`, with no fallback to the real registry.
    pub(crate) fn write_hosts(&self, directory: &Path, ip: IpAddr) -> anyhow::Result<()> {
        let url = format!("http://{}", SocketAddr::new(ip, self.address.port()));
        // Clients name the original registry only to a mirror, which is why it is also listed as one.
        let hosts = format!("server = \"{url}\"\n\n[host.\"{url}\"]\n");
        let directory = directory.join("_default");
        fs::create_dir_all(&directory)
            .and_then(|()| fs::write(directory.join("hosts.toml"), hosts))
            .with_context(|| format!("failed to write {}/hosts.toml", directory.display()))
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        // Makes `accept` fail, which ends its thread.
        let _ = rustix::net::shutdown(&self.listener, Shutdown::Both);
    }
}

impl<R: Fn(&Reference<'_>) -> anyhow::Result<Option<Manifest>>> Server<R> {
    fn serve(&self, mut stream: &TcpStream) -> anyhow::Result<()> {
        let mut lines = BufReader::new(stream.take(HEAD_MAX)).lines();
        let request = lines.next().context("the request is empty")??;
        // No header matters, but closing a socket with unread data would reset the connection.
        let headers = lines.map_while(Result::ok);
        headers.take_while(|line| !line.is_empty()).for_each(drop);

        let mut words = request.split(' ');
        let (method, target) = words.next().zip(words.next()).unwrap_or_default();
        let (status, body) = self.respond(method, target);
        self.log(&format!("{method} {target} {status}"));
        let head = format!(
            "HTTP/1.1 {status}\r\nContent-Type: {}\r\nContent-Length: {}\r\n\
             Docker-Content-Digest: {}\r\nConnection: close\r\n\r\n",
            media_type(target, &body),
            body.data.len(),
            body.digest,
        );
        stream.write_all(head.as_bytes())?;
        if method != "HEAD" {
            stream.write_all(&body.data)?;
        }
        Ok(())
    }

    fn respond(&self, method: &str, target: &str) -> (&'static str, Blob) {
        if !matches!(method, "GET" | "HEAD") {
            let body = error_body("UNSUPPORTED", "the registry is read-only");
            return ("405 Method Not Allowed", body);
        }
        match self.find(target) {
            Ok(Some(blob)) => ("200 OK", blob),
            Ok(None) => ("404 Not Found", error_body("NAME_UNKNOWN", "not found")),
            Err(error) => {
                let message = format!("{error:#}");
                self.log(&format!("failed to resolve {target}: {message}"));
                ("502 Bad Gateway", error_body("UNAVAILABLE", &message))
            }
        }
    }

    fn find(&self, target: &str) -> anyhow::Result<Option<Blob>> {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        if path == "/v2/" {
            return Ok(Some(Blob::new(b"{}".to_vec())));
        }
        let path = path.strip_prefix("/v2/");
        let Some((collection, tag)) = path.and_then(|path| path.rsplit_once('/')) else {
            return Ok(None);
        };
        if let Some(blob) = self.blobs().get(tag) {
            return Ok(Some(blob.clone()));
        }
        let Some(repository) = collection.strip_suffix("/manifests") else {
            return Ok(None);
        };
        let reference = Reference {
            registry: query.split('&').find_map(|pair| pair.strip_prefix("ns=")),
            repository,
            tag,
        };
        let Some(Manifest { document, blobs }) = (self.resolve)(&reference)? else {
            return Ok(None);
        };
        let matches = !tag.starts_with("sha256:") || tag == document.digest;
        let all = blobs.into_iter().chain([document.clone()]);
        let by_digest = all.map(|blob| (blob.digest.clone(), blob));
        self.blobs().extend(by_digest);
        Ok(matches.then_some(document))
    }

    fn blobs(&self) -> MutexGuard<'_, HashMap<String, Blob>> {
        self.blobs.lock().expect("no holder of the lock panics")
    }

    fn log(&self, line: &str) {
        // A full disk must not fail pulls.
        let _ = (&self.log).write_all(format!("{line}\n").as_bytes());
    }
}

fn media_type(target: &str, body: &Blob) -> String {
    if !target.contains("/manifests/") {
        return "application/octet-stream".to_owned();
    }
    let document: Value = serde_json::from_slice(&body.data).unwrap_or_default();
    let default = match document.get("errors") {
        Some(_) => "application/json",
        None => MANIFEST_TYPE,
    };
    document["mediaType"].as_str().unwrap_or(default).to_owned()
}

fn error_body(code: &str, message: &str) -> Blob {
    let body = json!({"errors": [{"code": code, "message": message}]});
    Blob::new(body.to_string().into_bytes())
}
