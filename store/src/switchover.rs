//! The protocol by which `etcdctl migration` moves the clients of an `etcd gateway`.
//!
//! ```text
//! both sides, once:   switchover/1 <nonce>\n
//! then, in turns:     <signature> <JSON of a request or reply>\n
//! ```
//!
//! A signature is the HMAC-SHA256, under a shared token, of both nonces, the message's number and its JSON. So the token
//! never travels, and a message is valid only in its place. Messages hold no secrets and are not encrypted.

use std::io;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use ring::hmac;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;

const GREETING: &str = "switchover/1 ";
const LINE_BYTES_MAX: u64 = 64 << 10;
const TOKEN_BYTES_MIN: usize = 16;

/// What a migration asks of a gateway.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Request {
    /// Identifies the migration. A gateway that one has closed obeys no other.
    pub migration: u64,
    /// What to do.
    pub step: Step,
}

/// A step of a switch. Each may be repeated.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Step {
    /// Confirm that these endpoints accept connections.
    Check(Vec<String>),
    /// Disconnect all clients, and let new ones wait for as long as this link lasts.
    Hold,
    /// Let clients wait until `Move` or `Reopen`, also across a restart. It needs a `Hold` on this link since the last `Reopen`.
    Close,
    /// Forward clients to these endpoints from now on.
    Move(Vec<String>),
    /// Undo `Close`.
    Reopen,
}

/// A gateway's answer, with the reason if it refuses.
pub type Reply = Result<(), Refusal>;

/// Why a gateway refuses a step. Causes travel as text.
#[derive(Debug, thiserror::Error, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Refusal {
    /// It obeys another migration.
    #[error("another migration has closed it, and must be resumed or aborted")]
    Taken,
    /// A `Close` came without its `Hold`.
    #[error("its hold on the clients has ended")]
    Released,
    /// The step is of a later release.
    #[error("it does not know this step")]
    Unknown,
    /// An endpoint is malformed or unreachable.
    #[error("{0}")]
    Endpoint(String),
    /// Its state file cannot be written.
    #[error("failed to write {}: {}", .0.display(), .1)]
    State(PathBuf, String),
}

/// Why a token or a link cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The token's file cannot be read.
    #[error("failed to read the token file {}: {}", .0.display(), .1)]
    TokenFile(PathBuf, io::Error),
    /// The token could be guessed.
    #[error("the token in {} has fewer than {TOKEN_BYTES_MIN} bytes", .0.display())]
    ShortToken(PathBuf),
    /// The connection failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The other side closed the connection.
    #[error("the connection was closed")]
    Closed,
    /// The other side is another program, or of another version.
    #[error("the other side does not speak version 1 of the migration protocol")]
    Protocol,
    /// A signature is wrong.
    #[error("the tokens differ")]
    Signature,
}

/// The secret that a migration shares with its gateways.
#[derive(Clone, Debug)]
pub struct Token(hmac::Key);

impl Token {
    /// Reads a token, without the white space around it.
    pub fn read(path: &Path) -> Result<Self, Error> {
        let content = osutil::fs::read(path).map_err(|why| Error::TokenFile(path.into(), why))?;
        let secret = content.trim_ascii();
        if secret.len() < TOKEN_BYTES_MIN {
            return Err(Error::ShortToken(path.into()));
        }
        Ok(Self(hmac::Key::new(hmac::HMAC_SHA256, secret)))
    }
}

/// Either end of a connection between a migration and a gateway.
#[derive(Debug)]
pub struct Link {
    stream: BufReader<TcpStream>,
    token: Token,
    own_greeting: String,
    other_greeting: String,
    /// Messages so far, in both directions.
    count: u64,
}

impl Link {
    /// Exchanges the nonces.
    pub async fn open(stream: TcpStream, token: Token) -> Result<Self, Error> {
        stream.set_nodelay(true)?;
        let mut stream = BufReader::new(stream);
        let mut nonce = [0; 18];
        getrandom::fill(&mut nonce).map_err(|why| io::Error::other(why.to_string()))?;
        let own_greeting = format!("{GREETING}{}\n", BASE64.encode(nonce));
        stream.write_all(own_greeting.as_bytes()).await?;
        let other_greeting = read_line(&mut stream).await?;
        if !other_greeting.starts_with(GREETING) {
            return Err(Error::Protocol);
        }
        Ok(Self {
            stream,
            token,
            own_greeting,
            other_greeting,
            count: 0,
        })
    }

    /// Signs and sends a message.
    pub async fn send(&mut self, message: &impl Serialize) -> Result<(), Error> {
        self.count += 1;
        let json = serde_json::to_string(message).map_err(io::Error::from)?;
        let signed = format!(
            "{}{}{} {json}",
            self.own_greeting, self.other_greeting, self.count
        );
        let signature = BASE64.encode(hmac::sign(&self.token.0, signed.as_bytes()));
        let line = format!("{signature} {json}\n");
        Ok(self.stream.write_all(line.as_bytes()).await?)
    }

    /// Receives a message and verifies its signature.
    pub async fn receive<T: DeserializeOwned>(&mut self) -> Result<T, Error> {
        self.count += 1;
        let line = read_line(&mut self.stream).await?;
        let (signature, json) = line.trim_end().split_once(' ').ok_or(Error::Protocol)?;
        let signature = BASE64.decode(signature).map_err(|_| Error::Protocol)?;
        let signed = format!(
            "{}{}{} {json}",
            self.other_greeting, self.own_greeting, self.count
        );
        hmac::verify(&self.token.0, signed.as_bytes(), &signature).map_err(|_| Error::Signature)?;
        serde_json::from_str(json).map_err(|_| Error::Protocol)
    }
}

async fn read_line(stream: &mut BufReader<TcpStream>) -> Result<String, Error> {
    let mut line = Vec::new();
    stream
        .take(LINE_BYTES_MAX)
        .read_until(b'\n', &mut line)
        .await?;
    match line.last() {
        None => Err(Error::Closed),
        Some(b'\n') => String::from_utf8(line).map_err(|_| Error::Protocol),
        Some(_) => Err(Error::Protocol),
    }
}
