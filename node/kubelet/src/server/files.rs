//! The `/logs` endpoint: serves the node's system logs, confined to one directory.

#[cfg(test)]
mod tests;

use std::path::{Component, Path};

use http::header::{CONTENT_TYPE, HeaderValue, LOCATION};
use percent_encoding::percent_decode_str;
use tokio::io::AsyncReadExt as _;
use tokio::task::spawn_blocking;

use super::reply::{Reply, Response, full, pieces};

/// The read buffer size.
const PIECE: usize = 64 * 1024;

/// Serves a file or a directory listing.
pub(super) async fn answer(root: &Path, path: &str) -> Result<Response, Reply> {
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
            true => folder(&beneath::path_of(&found)).await,
            false => Ok(moved(path)),
        };
    }
    let open = move || beneath::open_regular(&beneath::path_of(&found));
    let file = spawn_blocking(open).await.map_err(Reply::internal)?;
    let file = tokio::fs::File::from(file.map_err(|_| missing())?);
    let read = futures::stream::unfold(file, |mut file| async move {
        let mut piece = Vec::with_capacity(PIECE);
        // A read error ends the body.
        match file.read_buf(&mut piece).await {
            Ok(0) | Err(_) => None,
            Ok(_) => Some((piece.into(), file)),
        }
    });
    Ok(typed(pieces(read), "text/plain; charset=utf-8"))
}

async fn folder(path: &Path) -> Result<Response, Reply> {
    let mut entries = tokio::fs::read_dir(path).await.map_err(Reply::internal)?;
    let mut names = Vec::new();
    while let Some(entry) = entries.next_entry().await.map_err(Reply::internal)? {
        let is_folder = entry.metadata().await.is_ok_and(|it| it.is_dir());
        let name = entry.file_name().to_string_lossy().into_owned();
        names.push(if is_folder { format!("{name}/") } else { name });
    }
    names.sort();
    let lines = names.iter().map(|name| {
        let link = percent_encoding::utf8_percent_encode(name, LINK);
        let shown = name
            .replace('&', "&amp;")
            .replace('<', "&lt;")
            .replace('>', "&gt;");
        format!("<a href=\"{link}\">{shown}</a>\n")
    });
    let page = format!(
        "<!doctype html>\n<meta name=\"viewport\" content=\"width=device-width\">\n<pre>\n{}</pre>\n",
        lines.collect::<String>()
    );
    Ok(typed(full(page), "text/html; charset=utf-8"))
}

/// The characters to percent-encode in a link.
const LINK: &percent_encoding::AsciiSet = &percent_encoding::NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~')
    .remove(b'/');

fn typed(body: super::reply::Body, media: &'static str) -> Response {
    let mut response = Response::new(body);
    let media = HeaderValue::from_static(media);
    response.headers_mut().insert(CONTENT_TYPE, media);
    response
}

fn moved(path: &str) -> Response {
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
