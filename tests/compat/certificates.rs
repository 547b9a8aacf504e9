//! Certificates and keys in the forms that OpenSSL makes: both servers accept the same ones, and so do our clients.

#![allow(clippy::unwrap_used, reason = "helpers fail a test by panicking")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use harness::{DEADLINE, Server};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::pair::Servers;

/// One certificate a line: name | issuer | key | options of `openssl x509` | extensions | verdict.
///
/// Those that issue themselves are trusted, except `stranger`. One without extensions is of version 1 (up to
/// OpenSSL 3.1). `ca` is only an issuer, `client` is accepted of a client, `both` also of a server.
const FORMS: &str = "
root         | root        | P-256   |         | $CA                                      | ca
root384      | root384     | P-384   | -sha512 | $CA                                      | ca
rootrsa      | rootrsa     | RSA     |         | $CA                                      | ca
rooted       | rooted      | ED25519 |         | $CA                                      | ca
short        | short       | P-256   |         | $CA,pathlen:0                            | ca
named        | named       | P-256   |         | $CA nameConstraints=permitted;DNS:a.test | ca
nosign       | nosign      | P-256   |         | $CA keyUsage=digitalSignature            | ca
stranger     | stranger    | P-256   |         | $CA                                      | ca
middle       | root        | P-384   | -sha512 | $CA                                      | ca
toodeep      | short       | P-256   |         | $CA                                      | ca
outdated     | root        | P-256   | -days -1 | $CA                                     | ca
forservers   | root        | P-256   |         | $CA extendedKeyUsage=serverAuth          | ca
plain        | root        | P-256   |         | $IP                                      | both
v1           | root        | P-256   |         |                                          | client
v1rsa        | rootrsa     | RSA     |         |                                          | client
v1pss        | rootrsa     | P-256   | -sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest | | client
v1deep       | middle      | P-521   |         |                                          | client
sha512       | root        | P-256   | -sha512 | $IP                                      | both
sha512of384  | root384     | P-384   | -sha512 | $IP                                      | both
ed25519      | rooted      | ED25519 |         | $IP                                      | both
marked       | root        | P-256   |         | $IP $CA                                  | both
markeddeep   | middle      | P-256   | -sha512 | $IP $CA                                  | both
policies     | root        | P-256   |         | $IP certificatePolicies=critical,1.2.3   | both
nopublic     | root        | P-256   |         | $IP                                      | both
mislabelled  | root        | P-384   |         | $IP                                      | both
sha1         | root        | P-256   | -sha1   |                                          | none
expired      | root        | P-256   | -days -1 |                                         | none
unknown      | root        | P-256   |         | $IP $CA 1.2.3.4=critical,DER:05:00       | none
purpose      | root        | P-256   |         | $IP $CA extendedKeyUsage=codeSigning     | none
ofstranger   | stranger    | P-256   |         |                                          | none
ofleaf       | plain       | P-256   |         |                                          | none
ofv1         | v1          | P-256   |         |                                          | none
oftoodeep    | toodeep     | P-256   |         |                                          | none
ofoutdated   | outdated    | P-256   |         |                                          | none
ofservers    | forservers  | P-256   |         |                                          | none
ofnosign     | nosign      | P-256   |         |                                          | none
ofnamed      | named       | P-256   |         | $CA subjectAltName=DNS:b.test            | none
";

/// Makes `<name>.key` and `<name>.crt`, with its intermediates, and `trusted.crt`. Returns names and verdicts.
fn make_all(dir: &Path) -> Vec<(&'static str, &'static str)> {
    let openssl = |arguments: String| {
        let mut command = Command::new(harness::tool("openssl", "install openssl").unwrap());
        command.args(arguments.split_whitespace()).current_dir(dir);
        let output = harness::output(&mut command, DEADLINE).unwrap();
        assert!(output.status.success(), "{arguments}: {output:?}");
    };
    let read = |file: String| fs::read_to_string(dir.join(file)).unwrap();
    let (mut verdicts, mut trusted) = (Vec::new(), String::new());
    for line in FORMS.trim().lines() {
        let fields: Vec<&str> = line.split('|').map(str::trim).collect();
        let [name, issuer, key, options, extensions, verdict] = fields.try_into().unwrap();
        let key = match key.starts_with("P-") {
            true => format!("ec -pkeyopt ec_paramgen_curve:{key}"),
            false => key.to_lowercase(),
        };
        // The stranger has the name of a trusted root, so that only its signature gives it away.
        let subject = if name == "stranger" { "root" } else { name };
        openssl(format!(
            "req -new -newkey {key} -nodes -keyout {name}.key -subj /CN={subject} -out csr"
        ));
        let extensions = extensions
            .replace("$CA", "basicConstraints=CA:TRUE")
            .replace("$IP", "subjectAltName=IP:127.0.0.1");
        fs::write(dir.join("ext"), extensions.replace(' ', "\n")).unwrap();
        let extensions = if extensions.is_empty() {
            ""
        } else {
            "-extfile ext"
        };
        let signer = match issuer == name {
            true => format!("-signkey {name}.key"),
            false => format!("-CA {issuer}.crt -CAkey {issuer}.key -CAcreateserial"),
        };
        openssl(format!(
            "x509 -req -in csr {signer} -days 9 {options} {extensions} -out {name}.crt"
        ));
        let own = read(format!("{name}.crt"));
        if issuer != name {
            fs::write(
                dir.join(format!("{name}.crt")),
                own + &read(format!("{issuer}.crt")),
            )
            .unwrap();
        } else if name != "stranger" {
            trusted += &own;
        }
        verdicts.extend((verdict != "ca").then_some((name, verdict)));
    }
    fs::write(dir.join("trusted.crt"), trusted).unwrap();
    openssl("ec -in nopublic.key -no_public -out nopublic.key".into());
    let mislabelled = read("mislabelled.key".into()).replace("PRIVATE", "EC PRIVATE");
    fs::write(dir.join("mislabelled.key"), mislabelled).unwrap();
    verdicts
}

fn settings(dir: &Path, name: &str, version: tls::Version) -> tls::Settings {
    tls::Settings {
        cert: dir.join(format!("{name}.crt")),
        key: dir.join(format!("{name}.key")),
        trusted_ca: dir.join("trusted.crt"),
        max: Some(version),
        ..tls::Settings::default()
    }
}

/// A server that requires client certificates on its port for metrics, and that port.
fn start(binary: PathBuf, dir: &Path, name: &str) -> (Server, u16) {
    let (port, dir) = (harness::free_port().unwrap(), dir.display());
    let flags = [
        &format!("--listen-metrics-urls=https://127.0.0.1:{port}"),
        &format!("--cert-file={dir}/{name}.crt"),
        &format!("--key-file={dir}/{name}.key"),
        &format!("--trusted-ca-file={dir}/trusted.crt"),
        "--client-cert-auth",
    ];
    (Server::start(binary, &flags).unwrap(), port)
}

async fn is_served(port: u16, settings: &tls::Settings) -> bool {
    let client = tls::Client::new(settings, tls::Trust::Checked).unwrap();
    let socket = tokio::net::TcpStream::connect(("127.0.0.1", port))
        .await
        .unwrap();
    let Ok(mut stream) = client.connect_http1("127.0.0.1", socket).await else {
        return false;
    };
    let sent = stream.write_all(b"GET /livez HTTP/1.0\r\n\r\n").await;
    sent.is_ok() && stream.read_u8().await.is_ok()
}

/// Whether our client accepts a server of ours with these settings.
async fn is_trusted(server: &tls::Settings, client: &tls::Settings) -> bool {
    let server = tls::Server::new(server).unwrap();
    let client = tls::Client::new(client, tls::Trust::Checked).unwrap();
    let (near, far) = tokio::io::duplex(64 << 10);
    tokio::join!(server.accept(far), client.connect("127.0.0.1", near))
        .1
        .is_ok()
}

mod long {
    use super::*;

    #[tokio::test]
    async fn the_same_forms_of_certificates_and_keys_are_accepted() {
        let dir = tempfile::tempdir().unwrap();
        let (dir, servers) = (dir.path(), Servers::find().unwrap());
        let verdicts = make_all(dir);
        let (_ours, our_port) = start(servers.a, dir, "nopublic");
        let (_theirs, their_port) = start(servers.b, dir, "mislabelled");
        let mut wrong = Vec::new();
        for (name, verdict) in verdicts {
            for version in [tls::Version::Tls12, tls::Version::Tls13] {
                let form = settings(dir, name, version);
                let found = [
                    is_served(their_port, &form).await,
                    is_served(our_port, &form).await,
                    is_trusted(&form, &settings(dir, "plain", version)).await,
                ];
                if found != [verdict != "none", verdict != "none", verdict == "both"] {
                    wrong.push(format!("{name}, {version:?}: {found:?}"));
                }
            }
        }
        assert!(
            wrong.is_empty(),
            "by etcd, our server, our client: {wrong:#?}"
        );
    }
}
