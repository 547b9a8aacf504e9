//! The remote command (exec and attach) client: connects to a container runtime's streaming URL over SPDY, which every
//! runtime supports.

use std::io;

use bytes::Bytes;
use http::header::{CONNECTION, HOST, UPGRADE};
use http::{Request, StatusCode, Uri};
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use crate::pipe::{Duplex, Reader, Writer};
use crate::server::{End, Size, Upgraded, Wanted};
use crate::spdy::{Connection, Role};
use crate::upgrade::{PROTOCOL, SPDY};

/// The maximum bytes read of an error response.
const ERROR_BODY_MAX: usize = 64 * 1024;

/// Why the streams could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The HTTP request failed.
    #[error("error sending request: {0}")]
    Http(#[from] hyper::Error),
    /// The connection broke.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The URL is invalid.
    #[error("invalid url: {0}")]
    Url(#[from] http::Error),
    /// The server rejected the upgrade.
    #[error("unable to upgrade connection: {text}")]
    Refused {
        /// The HTTP status of the response.
        code: StatusCode,
        /// The response body.
        text: String,
    },
}

/// Upgrades a connection to SPDY, offering these stream protocols.
///
/// # Errors
/// The server rejects the upgrade, or the connection breaks.
pub async fn upgrade<T>(io: T, url: &Uri, protocols: &[&str]) -> Result<Upgraded, Error>
where
    T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let target = url.path_and_query().map_or("/", |target| target.as_str());
    let host = url.authority().map_or("", |host| host.as_str());
    let mut request = Request::post(target)
        .header(HOST, host)
        .header(CONNECTION, "Upgrade")
        .header(UPGRADE, SPDY);
    for protocol in protocols {
        request = request.header(PROTOCOL, *protocol);
    }
    let mut response = dial::http::send(io, request.body(Empty::<Bytes>::new())?).await?;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        let code = response.status();
        let body = Limited::new(response.into_body(), ERROR_BODY_MAX)
            .collect()
            .await;
        let body = body.map(http_body_util::Collected::to_bytes);
        let text = String::from_utf8_lossy(&body.unwrap_or_default())
            .trim()
            .to_owned();
        return Err(Error::Refused { code, text });
    }
    Ok(TokioIo::new(hyper::upgrade::on(&mut response).await?))
}

/// A remote command.
#[derive(Debug)]
pub struct Command {
    /// The command's standard input. `shutdown` or dropping closes it.
    pub stdin: Option<Writer>,
    /// The command's standard output.
    pub stdout: Option<Reader>,
    /// The command's standard error.
    pub stderr: Option<Reader>,
    /// The command's terminal, if it has one.
    pub terminal: Option<Terminal>,
    /// Yields the exit status.
    pub ending: Ending,
}

/// The resize stream of a remote terminal.
#[derive(Debug)]
pub struct Terminal(Writer);

impl Terminal {
    /// Sends a new terminal size.
    ///
    /// # Errors
    /// The connection is closed.
    pub async fn resize(&mut self, size: Size) -> io::Result<()> {
        let Size { width, height } = size;
        let text = format!("{{\"Width\":{width},\"Height\":{height}}}\n");
        self.0.write_all(text.as_bytes()).await
    }
}

/// A handle to the command's exit status. Dropping it aborts the streams.
pub struct Ending {
    errors: Reader,
    _connection: Connection,
}

impl std::fmt::Debug for Ending {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Ending").finish_non_exhaustive()
    }
}

impl Ending {
    /// Waits for the command to exit. Its output may still be read afterwards.
    pub async fn wait(&mut self) -> End {
        let mut text = Vec::new();
        let mut errors = (&mut self.errors).take(ERROR_BODY_MAX as u64);
        match errors.read_to_end(&mut text).await {
            Ok(_) => End::read(&text),
            Err(error) => End::Failed(error.to_string()),
        }
    }
}

/// The header with a stream's type.
const KIND: &str = "streamtype";

async fn open(connection: &Connection, kind: &str, is_wanted: bool) -> io::Result<Option<Duplex>> {
    match is_wanted {
        true => connection.open(&[(KIND, kind)]).await.map(Some),
        false => Ok(None),
    }
}

/// Opens the streams of an exec or attach request.
///
/// # Errors
/// The server rejects the upgrade, or the connection breaks.
pub async fn exec<T>(io: T, url: &Uri, wanted: Wanted) -> Result<Command, Error>
where
    T: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let io = upgrade(io, url, &["v4.channel.k8s.io"]).await?;
    let connection = Connection::start(io, Role::Client);
    let errors = connection.open(&[(KIND, "error")]).await?.reader;
    let stdin = open(&connection, "stdin", wanted.stdin).await?;
    let stdout = open(&connection, "stdout", wanted.stdout).await?;
    let stderr = open(&connection, "stderr", wanted.stderr).await?;
    let terminal = open(&connection, "resize", wanted.tty).await?;
    Ok(Command {
        stdin: stdin.map(|it| it.writer),
        stdout: stdout.map(|it| it.reader),
        stderr: stderr.map(|it| it.reader),
        terminal: terminal.map(|it| Terminal(it.writer)),
        ending: Ending {
            errors,
            _connection: connection,
        },
    })
}
