//! One S3 request: its signature and checksum, and which of its failures are worth a retry.

use std::ops::Range;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use md5::{Digest as _, Md5};
use reqwest::{Client, Method, Response, StatusCode};
use rusty_s3::S3Action;

const SIGNATURE_VALIDITY: Duration = Duration::from_secs(15 * 60);
/// A page of 1,000 keys has about 1 MiB at most.
const DOCUMENT_BYTES_MAX: usize = 16 << 20;
/// Error codes that are retried, whatever the status of their response.
const TRANSIENT_CODES: [&str; 5] = [
    "BadDigest",
    "InternalError",
    "RequestTimeout",
    "ServiceUnavailable",
    "SlowDown",
];

/// Why a request failed. No variant holds its URL.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("{0}")]
    Transport(String),
    #[error("{status}{}", describe(.body))]
    Rejected { status: StatusCode, body: Document },
    #[error("the bucket is in another region: pass --s3-region {0}")]
    Region(String),
    #[error("the response is larger than 16 MiB, so it is no S3 document")]
    TooLarge,
    #[error(transparent)]
    File(#[from] std::io::Error),
}

/// The code and message of an error document. Its other elements may quote the signed request.
#[derive(Debug)]
pub(super) struct Document {
    code: Option<String>,
    message: Option<String>,
}

impl Error {
    pub(super) fn rejected(status: StatusCode, body: &str) -> Self {
        let [code, message] =
            ["Code", "Message"].map(|name| element(body, name).map(str::to_owned));
        let body = Document { code, message };
        Self::Rejected { status, body }
    }

    pub(super) fn is_transient(&self) -> bool {
        match self {
            Self::Transport(_) => true,
            Self::Rejected { status, body } => {
                matches!(status.as_u16(), 408 | 429 | 500 | 502..=504)
                    || body
                        .code
                        .as_deref()
                        .is_some_and(|it| TRANSIENT_CODES.contains(&it))
            }
            Self::Region(_) | Self::TooLarge | Self::File(_) => false,
        }
    }
}

impl From<reqwest::Error> for Error {
    fn from(error: reqwest::Error) -> Self {
        let error = anyhow::Error::new(error.without_url());
        Self::Transport(error.root_cause().to_string())
    }
}

/// Sends a request once, and returns a successful response. `region` is the one that it is signed for.
pub(super) async fn send<'a, A: S3Action<'a>>(
    http: &Client,
    region: &str,
    action: A,
    body: Bytes,
) -> Result<Response, Error> {
    send_for(http, region, action, body, None).await
}

/// A bucket with Object Lock requires a checksum, and this is the one that every server knows. It gets a thread, since
/// the caller's task also renews the backups' Lease. `None` if the process is ending.
async fn content_md5(body: Bytes) -> Option<String> {
    let hashing = tokio::task::spawn_blocking(move || STANDARD.encode(Md5::digest(body)));
    hashing.await.ok()
}

/// As [`send`], optionally for a range of the object, which must not be empty.
pub(super) async fn send_for<'a, A: S3Action<'a>>(
    http: &Client,
    region: &str,
    mut action: A,
    body: Bytes,
    range: Option<&Range<u64>>,
) -> Result<Response, Error> {
    let method = Method::from_bytes(A::METHOD.to_str().as_bytes());
    let method = method.expect("S3's methods are valid");
    let mut checksum = None;
    if method == Method::PUT {
        checksum = content_md5(body.clone()).await;
    }
    if let Some(checksum) = &checksum {
        action.headers_mut().insert("content-md5", checksum.clone());
    }
    let mut request = http.request(method.clone(), action.sign(SIGNATURE_VALIDITY));
    if let Some(checksum) = checksum {
        request = request.header("content-md5", checksum);
    }
    if let Some(range) = range {
        request = request.header("range", format!("bytes={}-{}", range.start, range.end - 1));
    }
    if [Method::PUT, Method::POST].contains(&method) {
        request = request.header("content-length", body.len()).body(body);
    }
    let response = request.send().await?;
    let status = response.status();
    if status.is_success() {
        return Ok(response);
    }
    let actual = response.headers().get("x-amz-bucket-region");
    match actual.and_then(|it| it.to_str().ok()) {
        Some(actual) if actual != region => Err(Error::Region(actual.to_owned())),
        _ => Err(Error::rejected(
            status,
            &text(response).await.unwrap_or_default(),
        )),
    }
}

/// The body of a response that is a document.
pub(super) async fn text(mut response: Response) -> Result<String, Error> {
    let mut bytes = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        bytes.extend_from_slice(&chunk);
        if bytes.len() > DOCUMENT_BYTES_MAX {
            return Err(Error::TooLarge);
        }
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The text of the first XML element of this name.
pub(super) fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    Some(rest.split_once('<')?.0)
}

fn describe(document: &Document) -> String {
    let parts = [&document.code, &document.message].into_iter().flatten();
    parts.flat_map(|part| [": ", part]).collect()
}
