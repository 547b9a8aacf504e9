//! The `/logs` endpoint: serves the node's system logs, confined to one directory.

#[cfg(test)]
mod tests;

use std::path::{Component, Path};

use http::header::{CONTENT_TYPE, HeaderValue, LOCATION};
use percent_encoding::percent_decode_str;
use tokio::io::AsyncReadExt as _;
use tokio::task::spawn_blocking;

use super::reply::{Reply, Response, full, streaming};

/// The read buffer size.
const CHUNK_SIZE: usize = 64 * 1024;

/// Serves a file or a directory listing.
pub(super) async fn handle(root: &Path, path: &str) -> Result<Response, Reply> {
    let missing = || Reply::missing("404 page not found\n");
    let decoded = percent_decode_str(path)
        .decode_utf8()
        .map_err(|_| missing())?;
    let relative = Path::new(decoded.trim_start_matches('/'));
    let is_inside = relative
        .components()
        .all(|it| matches!(it, Component::Normal(_)));
    if !is_inside {
        return Err(missing());
    }
    // Pods that mount the directory can put symlinks and FIFOs in it.
    let (root, relative) = (root.to_owned(), relative.to_owned());
    let find = move || beneath::Root::volume(&root)?.find(relative);
    let found = spawn_blocking(find).await.map_err(Reply::internal)?;
    let found = found.map_err(|_| missing())?;
    if found.is_directory() {
        // The listing's relative links need the trailing slash.
        return match path.ends_with('/') {
            true => list_directory(&beneath::path_of(&found)).await,
            false => Ok(redirect(path)),
        };
    }
    let open = move || beneath::open_regular(&beneath::path_of(&found));
    let file = spawn_blocking(open).await.map_err(Reply::internal)?;
    let file = tokio::fs::File::from(file.map_err(|_| missing())?);
    let read = futures::stream::unfold(file, |mut file| async move {
        let mut chunk = Vec::with_capacity(CHUNK_SIZE);
        // A read error ends the body.
        match file.read_buf(&mut chunk).await {
            Ok(0) | Err(_) => None,
            Ok(_) => Some((chunk.into(), file)),
        }
    });
    Ok(with_content_type(
        streaming(read),
        "text/plain; charset=utf-8",
    ))
}

async fn list_directory(path: &Path) -> Result<Response, Reply> {
    let mut entries = tokio::fs::read_dir(path).await.map_err(Reply::internal)?;
    let mut names = Vec::new();
    while let Some(entry) = entries.next_entry().await.map_err(Reply::internal)? {
        let is_directory = entry.metadata().await.is_ok_and(|it| it.is_dir());
        let name = entry.file_name().to_string_lossy().into_owned();
        names.push(if is_directory {
            format!("{name}/")
        } else {
            name
        });
    }
    names.sort();
    let lines = names.iter().map(|name| {
        let link = percent_encoding::utf8_percent_encode(name, LINK_ESCAPES);
        let escaped = name
            .replace('&', "&amp;")
            .replace('<', "&lt;")
            .replace('>', "&gt;");
        format!("<a href=\"{link}\">{escaped}</a>\n")
    });
    let page = format!(
        "<!doctype html>\n<meta name=\"viewport\" content=\"width=device-width\">\n<pre>\n{}</pre>\n",
        lines.collect::<String>()
    );
    Ok(with_content_type(full(page), "text/html; charset=utf-8"))
}

/// The characters to percent-encode in a link.
const LINK_ESCAPES: &percent_encoding::AsciiSet = &percent_encoding::NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~')
    .remove(b'/');

fn with_content_type(body: super::reply::Body, media: &'static str) -> Response {
    let mut response = Response::new(body);
    let media = HeaderValue::from_static(media);
    response.headers_mut().insert(CONTENT_TYPE, media);
    response
}

fn redirect(path: &str) -> Response {
    let mut response = Response::new(full(""));
    *response.status_mut() = http::StatusCode::MOVED_PERMANENTLY;
    let name = path.rsplit('/').next().unwrap_or_default();
    let to = if name.is_empty() {
        "logs/".to_owned()
    } else {
        format!("{name}/")
    };
    if let Ok(to) = HeaderValue::from_str(&to) {
        response.headers_mut().insert(LOCATION, to);
    }
    response
}
