//! The global flags of etcdctl, and the connection, TLS and login settings derived from them.

use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use gocompat::quote::quote;
use tls::{Settings, Trust};

use crate::exit::{self, BAD_CONNECTION, Failure};
use crate::flag::{Flag, Kind, Parsed, lossy};
use crate::io::Io;
use crate::password;

/// The global flags. `ETCDCTL_*` variables are derived from their names and applied in this order.
pub(crate) const FLAGS: &[Flag] = &[
    Flag::new(
        "auth-jwt-token",
        Kind::Text,
        "",
        "JWT to authenticate with, instead of --user and --password",
    ),
    Flag::new(
        "cacert",
        Kind::Text,
        "",
        "CA bundle used to verify server certificates",
    ),
    Flag::new("cert", Kind::Text, "", "client certificate file for TLS"),
    Flag::new(
        "command-timeout",
        Kind::Duration,
        "5s",
        "timeout of a command",
    ),
    Flag::switch("debug", "print the effective settings to stderr"),
    Flag::new(
        "dial-timeout",
        Kind::Duration,
        "2s",
        "timeout of the login request",
    ),
    Flag::new(
        "discovery-srv",
        Kind::Text,
        "",
        "domain whose DNS SRV records list the endpoints",
    )
    .short('d'),
    Flag::new(
        "discovery-srv-name",
        Kind::Text,
        "",
        "service name to use in DNS SRV discovery",
    ),
    Flag::new(
        "endpoints",
        Kind::List,
        "127.0.0.1:2379",
        "comma-separated gRPC endpoints of the cluster",
    ),
    Flag::switch(
        "hex",
        "print keys and values as \\x.. escapes and IDs in hexadecimal",
    ),
    Flag::new(
        "insecure-discovery",
        Kind::Bool,
        "true",
        "accept non-TLS endpoints from DNS SRV discovery",
    ),
    Flag::switch(
        "insecure-skip-tls-verify",
        "skip verification of server certificates (insecure; for tests only)",
    ),
    Flag::new(
        "insecure-transport",
        Kind::Bool,
        "true",
        "connect without TLS",
    ),
    Flag::new(
        "keepalive-time",
        Kind::Duration,
        "2s",
        "idle time before a keepalive ping is sent (at least 10s)",
    ),
    Flag::new(
        "keepalive-timeout",
        Kind::Duration,
        "6s",
        "timeout for the response to a keepalive ping",
    ),
    Flag::new("key", Kind::Text, "", "private key file of --cert"),
    Flag::int(
        "max-recv-bytes",
        "maximum response size in bytes (0 = 2 GiB)",
    ),
    Flag::int(
        "max-request-bytes",
        "maximum request size in bytes (0 = 2 MiB)",
    ),
    Flag::new("password", Kind::Text, "", "password of --user"),
    Flag::new(
        "user",
        Kind::Text,
        "",
        "user to authenticate as: name or name:password",
    ),
    Flag::new(
        "write-out",
        Kind::Text,
        "simple",
        "output format: simple, json, fields, table or protobuf",
    )
    .short('w'),
];

/// Name and password to log in with.
#[derive(Clone, Debug)]
pub(crate) struct Login {
    pub(crate) user: String,
    pub(crate) password: String,
}

/// The global flags, checked.
#[derive(Clone, Debug)]
pub(crate) struct Globals {
    /// As typed, white space trimmed.
    pub(crate) endpoints: Vec<String>,
    pub(crate) dial_timeout: Duration,
    pub(crate) command_timeout: Duration,
    /// `--command-timeout` was given: snapshots have no deadline otherwise.
    pub(crate) command_timeout_set: bool,
    pub(crate) keepalive_time: Duration,
    pub(crate) keepalive_timeout: Duration,
    /// Bytes of the largest request.
    pub(crate) send_max: usize,
    /// Bytes of the largest reply.
    pub(crate) receive_max: usize,
    /// The TLS connector, if TLS is used.
    pub(crate) tls: Option<tls::Client>,
    pub(crate) login: Option<Login>,
    pub(crate) token: Option<String>,
    pub(crate) hex: bool,
    pub(crate) format: String,
}

impl Globals {
    /// Reads and validates the global flags.
    pub(crate) fn read(flags: &Parsed, io: &mut Io) -> Result<Self, Failure> {
        let mut endpoints = discovered(flags, io)?;
        if endpoints.is_empty() {
            let given = flags.list("endpoints").iter();
            endpoints = given.map(|e| lossy(e).trim().to_owned()).collect();
        }
        let tls = own_tls(flags, &endpoints)?;
        check_limits(flags.int("max-request-bytes"), flags.int("max-recv-bytes"))?;
        let text = |name| lossy(flags.text(name));
        let token = Some(text("auth-jwt-token")).filter(|t| !t.is_empty());
        let globals = Self {
            endpoints,
            dial_timeout: flags.duration("dial-timeout"),
            command_timeout: flags.duration("command-timeout"),
            command_timeout_set: flags.changed("command-timeout"),
            keepalive_time: flags.duration("keepalive-time"),
            keepalive_timeout: flags.duration("keepalive-timeout"),
            send_max: limit(flags.int("max-request-bytes"), 2 * 1024 * 1024),
            receive_max: limit(flags.int("max-recv-bytes"), i32::MAX as usize),
            tls,
            login: if token.is_some() {
                None
            } else {
                login(text("user"), text("password"), "Password: ", io)?
            },
            token,
            hex: flags.switch("hex"),
            format: text("write-out"),
        };
        Ok(globals)
    }

    /// Fails if there is no endpoint.
    pub(crate) fn check(&self) -> Result<(), Failure> {
        if self.endpoints.is_empty() {
            let text = "etcdclient: no available endpoints";
            return Err(Failure::new(BAD_CONNECTION, text));
        }
        Ok(())
    }
}

/// Returns the endpoints from DNS SRV records; empty without `--discovery-srv`.
fn discovered(flags: &Parsed, io: &mut Io) -> Result<Vec<String>, Failure> {
    let text = |name| lossy(flags.text(name));
    let domain = text("discovery-srv");
    if domain.is_empty() {
        return Ok(Vec::new());
    }
    let failed = |why: String| Failure::new(exit::ERROR, why);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|why| failed(why.to_string()))?;
    let found = runtime.block_on(dial::srv::clients(&domain, &text("discovery-srv-name")));
    let found = found.map_err(|why| failed(why.to_string()))?;
    let allows_insecure = flags.switch("insecure-discovery");
    let mut endpoints = Vec::new();
    for server in found {
        let url = server.url();
        if !allows_insecure && server.scheme == "http" {
            writeln!(
                io.stderr,
                "ignoring discovered insecure endpoint {}",
                quote(url.as_bytes())
            )?;
            continue;
        }
        endpoints.push(url);
    }
    Ok(endpoints)
}

/// Only limits that were given are compared.
fn check_limits(send: i64, receive: i64) -> Result<(), Failure> {
    if receive > 0 && send > receive {
        let text = format!(
            "gRPC message recv limit ({receive} bytes) must be greater than send limit ({send} bytes)"
        );
        return Err(Failure::new(BAD_CONNECTION, text));
    }
    Ok(())
}

fn limit(given: i64, default: usize) -> usize {
    match usize::try_from(given) {
        Ok(bytes) if bytes > 0 => bytes,
        _ => default,
    }
}

/// Calls [`tls`] with the global flags.
fn own_tls(flags: &Parsed, endpoints: &[String]) -> Result<Option<tls::Client>, Failure> {
    let names = ["cert", "key", "cacert"];
    for name in names {
        if flags.changed(name) && flags.text(name).is_empty() {
            return Err(Failure::args(format!(
                "empty string is passed to --{name} option"
            )));
        }
    }
    tls(
        names.map(|name| flags.text(name)),
        flags.switch("insecure-transport"),
        flags.switch("insecure-skip-tls-verify"),
        endpoints,
    )
}

/// Builds the TLS connector. The first endpoint's scheme decides whether TLS is used; without one, any TLS flag enables
/// it. The certificate, key and CA files are validated either way.
pub(crate) fn tls(
    files: [&[u8]; 3],
    is_insecure: bool,
    is_unchecked: bool,
    endpoints: &[String],
) -> Result<Option<tls::Client>, Failure> {
    let has_files = files.iter().any(|file| !file.is_empty());
    let [cert, key, trusted_ca] = files.map(|file| PathBuf::from(lossy(file)));
    let settings = Settings {
        cert,
        key,
        trusted_ca,
        ..Settings::default()
    };
    let is_requested = has_files || !is_insecure;
    let trust = match is_requested && is_unchecked {
        true => Trust::Anybody,
        false => Trust::Checked,
    };
    let first = endpoints.first().map(String::as_str).unwrap_or_default();
    let uses_tls = match first.split_once(':').map(|(scheme, _)| scheme) {
        Some("https" | "unixs") => true,
        Some("http") => false,
        _ => is_requested,
    };
    if !has_files && !uses_tls {
        return Ok(None);
    }
    let client = tls::Client::new(&settings, trust);
    let client = client.map_err(|why| Failure::args(why.to_string()))?;
    Ok(uses_tls.then_some(client))
}

/// Returns the user name and password, prompting for a missing password.
pub(crate) fn login(
    user: String,
    password: String,
    prompt: &str,
    io: &mut Io,
) -> Result<Option<Login>, Failure> {
    if user.is_empty() {
        return Ok(None);
    }
    if !password.is_empty() {
        return Ok(Some(Login { user, password }));
    }
    match user.split_once(':') {
        Some((user, password)) => Ok(Some(Login {
            user: user.to_owned(),
            password: password.to_owned(),
        })),
        None => {
            let password = password::of_login(io, prompt)?;
            Ok(Some(Login { user, password }))
        }
    }
}
