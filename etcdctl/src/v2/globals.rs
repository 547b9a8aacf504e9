//! The global flags of the v2 client, and the `ETCDCTL_*` variables that can replace some of them.

use std::io::{self, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;
use std::time::Duration;

use gocompat::quote::quote;
use tokio::runtime::Runtime;

use super::client::{Login, Secure, Url};
use super::flag::{Flag, Kind, Set};
use crate::env::Env;
use crate::flag::lossy;
use crate::io::Io;
use crate::password;

/// The global flags, in the order of the help.
pub(super) const FLAGS: &[Flag] = &[
    Flag::switch(
        &["debug"],
        "print each request as a curl command, and the endpoints",
    ),
    Flag::switch(
        &["no-sync"],
        "use the endpoints as given, without fetching the member list",
    ),
    Flag::new(
        &["output", "o"],
        Kind::Text,
        "simple",
        "output format: simple, extended or json",
    ),
    Flag::text(
        &["discovery-srv", "D"],
        "domain whose DNS SRV records list the endpoints",
    ),
    Flag::switch(
        &["insecure-discovery"],
        "accept non-TLS endpoints from DNS SRV discovery",
    ),
    Flag::text(&["peers", "C"], "deprecated alias of --endpoints"),
    Flag::text(&["endpoint"], "deprecated alias of --endpoints"),
    Flag::text(
        &["endpoints"],
        "comma-separated client URLs of the members (default http://127.0.0.1:2379,http://127.0.0.1:4001)",
    ),
    Flag::text(&["cert-file"], "client certificate file for TLS"),
    Flag::text(&["key-file"], "private key file of --cert-file"),
    Flag::text(&["ca-file"], "CA bundle used to verify server certificates"),
    Flag::text(
        &["username", "u"],
        "user to authenticate as: name (prompts for the password) or name:password",
    ),
    Flag::new(
        &["timeout"],
        Kind::Duration,
        "2s",
        "timeout of a request to one endpoint",
    ),
    Flag::new(
        &["total-timeout"],
        Kind::Duration,
        "5s",
        "total timeout of a command, except for watches",
    ),
];

/// The endpoints used if none is configured.
const DEFAULT_ENDPOINTS: &str = "http://127.0.0.1:2379,http://127.0.0.1:4001";

/// A flag's value, or that of its variable.
fn text(globals: &Set, env: &Env, flag: &str, variable: &str) -> String {
    let given = globals.text(flag);
    match given.is_empty() {
        true => from_env(env, variable),
        false => lossy(&given),
    }
}

fn from_env(env: &Env, variable: &str) -> String {
    let value = env.get(variable).map(|value| lossy(value.as_bytes()));
    value.unwrap_or_default()
}

/// The settings of DNS SRV discovery.
struct Discovery {
    domain: String,
    allows_insecure: bool,
}

impl Discovery {
    fn read(globals: &Set, env: &Env) -> Self {
        Self {
            domain: text(globals, env, "discovery-srv", "ETCDCTL_DISCOVERY_SRV"),
            allows_insecure: globals.switch("insecure-discovery")
                || !from_env(env, "ETCDCTL_INSECURE_DISCOVERY").is_empty(),
        }
    }
}

/// Returns the endpoints from DNS discovery, or else the configured ones.
pub(super) fn endpoints(
    globals: &Set,
    env: &Env,
    io: &mut Io,
    runtime: &Runtime,
) -> anyhow::Result<Vec<Url>> {
    let mut found = discovered(globals, env, io, runtime)?;
    if found.is_empty() {
        let sources = [
            ("endpoints", "ETCDCTL_ENDPOINTS"),
            ("endpoint", "ETCDCTL_ENDPOINT"),
            ("peers", "ETCDCTL_PEERS"),
        ];
        let mut given = sources
            .iter()
            .map(|(flag, name)| text(globals, env, flag, name));
        let given = given.find(|list| !list.is_empty());
        let given = given.unwrap_or_else(|| DEFAULT_ENDPOINTS.to_owned());
        found = given.split(',').map(str::to_owned).collect();
    }
    let complete = |endpoint: &String| {
        let port = endpoint.strip_prefix(':');
        if port.is_some_and(|port| port.parse::<u16>().is_ok()) {
            return Url::parse(&format!("http://{endpoint}"));
        }
        let mut url = Url::parse(endpoint)?;
        if url.scheme.is_empty() {
            "http".clone_into(&mut url.scheme);
        }
        // Without a scheme the host was parsed as a path, so format the URL and parse it again.
        Url::parse(&url.to_string())
    };
    let urls: Result<Vec<Url>, _> = found.iter().map(complete).collect();
    Ok(urls?)
}

fn discovered(
    globals: &Set,
    env: &Env,
    io: &mut Io,
    runtime: &Runtime,
) -> anyhow::Result<Vec<String>> {
    let Discovery {
        domain,
        allows_insecure,
    } = Discovery::read(globals, env);
    if domain.is_empty() {
        return Ok(Vec::new());
    }
    let service = from_env(env, "ETCDCTL_DISCOVERY_SRV_NAME");
    let servers = runtime.block_on(dial::srv::clients(&domain, &service))?;
    let mut endpoints = Vec::new();
    for server in servers {
        let url = server.url();
        if !allows_insecure && server.scheme == "http" {
            let shown = quote(url.as_bytes());
            writeln!(io.stderr, "ignoring discovered insecure endpoint {shown}")?;
            continue;
        }
        endpoints.push(url);
    }
    Ok(endpoints)
}

/// Reads the TLS settings.
pub(super) fn secure(globals: &Set, env: &Env) -> Result<Secure, tls::Error> {
    let file = |flag, name| PathBuf::from(text(globals, env, flag, name));
    let discovery = Discovery::read(globals, env);
    let settings = tls::Settings {
        cert: file("cert-file", "ETCDCTL_CERT_FILE"),
        key: file("key-file", "ETCDCTL_KEY_FILE"),
        trusted_ca: file("ca-file", "ETCDCTL_CA_FILE"),
        ..tls::Settings::default()
    };
    let name = Some(discovery.domain);
    let name = name.filter(|name| !name.is_empty() && !discovery.allows_insecure);
    Secure::new(settings, name)
}

/// Returns the credentials, prompting for a missing password.
pub(super) fn login(globals: &Set, env: &Env, io: &mut Io) -> io::Result<Option<Login>> {
    let mut given = globals.text("username");
    if given.is_empty() {
        let variable = env.get("ETCDCTL_USERNAME");
        given = variable.map_or_else(Vec::new, |value| value.as_bytes().to_vec());
    }
    if given.is_empty() {
        return Ok(None);
    }
    let (user, password) = user_and_password(&given, "Password: ", io)?;
    Ok((!user.is_empty()).then_some(Login { user, password }))
}

/// Splits `name:password`, or prompts for the password if there is no colon.
pub(super) fn user_and_password(
    given: &[u8],
    prompt: &str,
    io: &mut Io,
) -> io::Result<(Vec<u8>, Vec<u8>)> {
    match given.iter().position(|byte| *byte == b':') {
        Some(at) => Ok((given[..at].to_vec(), given[at + 1..].to_vec())),
        None => Ok((given.to_vec(), prompt_password(prompt, io)?)),
    }
}

/// Prompts for a password, and trims white space.
pub(super) fn prompt_password(prompt: &str, io: &mut Io) -> io::Result<Vec<u8>> {
    let typed = password::read_hidden(io, prompt)?;
    Ok(typed.trim().as_bytes().to_vec())
}

/// The response timeout for one server; `None` if the flag is not positive.
pub(super) fn header_timeout(globals: &Set) -> Option<Duration> {
    let nanos = u64::try_from(globals.duration("timeout")).ok();
    nanos.filter(|nanos| *nanos > 0).map(Duration::from_nanos)
}

/// The timeout of a whole command.
pub(super) fn total(globals: &Set) -> Duration {
    let nanos = u64::try_from(globals.duration("total-timeout"));
    Duration::from_nanos(nanos.unwrap_or(0))
}
