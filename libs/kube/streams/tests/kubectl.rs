//! Runs each available kubectl version, and this crate's client, against a fake API server with one pod and simulated
//! commands.

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::convert::Infallible;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use streams::server::{self, End, Forwards, Session, Wanted};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};

const POD: &str = r#"{"kind":"Pod","apiVersion":"v1","metadata":{"name":"p","namespace":"default"},
    "spec":{"containers":[{"name":"c","image":"i","stdin":true,"tty":false}]},"status":{"phase":"Running"}}"#;

async fn handle(request: Request<Incoming>) -> Result<Response<Full<Bytes>>, Infallible> {
    let (mut parts, _) = request.into_parts();
    let path = parts.uri.path().to_owned();
    let query = parts.uri.query().unwrap_or_default().to_owned();
    let has = |what: &str| query.split('&').any(|part| part == what);
    let wanted = Wanted {
        stdin: has("stdin=true"),
        stdout: has("stdout=true"),
        stderr: has("stderr=true"),
        tty: has("tty=true"),
    };
    let command: Vec<String> = query
        .split('&')
        .filter_map(|part| part.strip_prefix("command="))
        .map(str::to_owned)
        .collect();
    Ok(match path.rsplit('/').next().unwrap_or_default() {
        "exec" | "attach" => match server::exec(&mut parts, wanted) {
            Ok((response, session)) => {
                tokio::spawn(async move { run(session.await.unwrap(), &command).await });
                response
            }
            Err(refused) => refused.response(),
        },
        "portforward" => match server::forward(&mut parts, &[]) {
            Ok((response, forwards)) => {
                tokio::spawn(async move { forward(forwards.await.unwrap()).await });
                response
            }
            Err(refused) => refused.response(),
        },
        "api" => json(r#"{"kind":"APIVersions","versions":["v1"]}"#),
        "apis" => json(r#"{"kind":"APIGroupList","apiVersion":"v1","groups":[]}"#),
        "v1" => json(
            r#"{"kind":"APIResourceList","groupVersion":"v1","resources":[{"name":"pods",
            "singularName":"pod","namespaced":true,"kind":"Pod","verbs":["get"]}]}"#,
        ),
        "p" => json(POD),
        _ => {
            let mut response = Response::new(Full::default());
            *response.status_mut() = http::StatusCode::NOT_FOUND;
            response
        }
    })
}

fn json(text: &'static str) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::from(text));
    let json = "application/json".parse().unwrap();
    response.headers_mut().insert("content-type", json);
    response
}

/// Simulates a command.
async fn run(mut session: Session, command: &[String]) {
    let command: Vec<&str> = command.iter().map(String::as_str).collect();
    let mut end = End::Exited(0);
    match command[..] {
        ["cat"] => {
            let mut stdin = session.stdin.take().unwrap();
            let stdout = session.stdout.as_mut().unwrap();
            tokio::io::copy(&mut stdin, stdout).await.unwrap();
        }
        ["fail", code] => {
            let stderr = session.stderr.as_mut().unwrap();
            stderr.write_all(b"it fails\n").await.unwrap();
            end = End::Exited(code.parse().unwrap());
        }
        ["much"] => {
            let stdout = session.stdout.as_mut().unwrap();
            stdout.write_all(&vec![b'x'; 5_000_000]).await.unwrap();
        }
        ["size"] => {
            let size = session.sizes.next().await.unwrap();
            let text = format!("{}x{}\n", size.width, size.height);
            let stdout = session.stdout.as_mut().unwrap();
            stdout.write_all(text.as_bytes()).await.unwrap();
        }
        _ => end = End::Failed("no such command".to_owned()),
    }
    drop((session.stdout, session.stderr));
    session.ending.finish(end).await;
}

/// Port 80 echoes in upper case; other ports are closed.
async fn forward(mut forwards: Forwards) {
    while let Some(mut forward) = forwards.next().await {
        tokio::spawn(async move {
            if forward.port != 80 {
                let text = format!("port {} is closed", forward.port);
                forward.errors.write_all(text.as_bytes()).await.unwrap();
                return;
            }
            let mut line = String::new();
            let mut data = BufReader::new(&mut forward.data);
            data.read_line(&mut line).await.unwrap();
            let line = line.to_uppercase();
            forward.data.write_all(line.as_bytes()).await.unwrap();
        });
    }
}

/// Serves until the test ends.
async fn serve() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            let serving = http1::Builder::new()
                .serve_connection(TokioIo::new(socket), service_fn(handle))
                .with_upgrades();
            tokio::spawn(serving);
        }
    });
    address
}

/// Runs kubectl, and retries if it dropped output that arrived before its streams were open, as happens on a busy
/// machine.
fn kubectl_with_retry(
    program: &Path,
    server: &str,
    line: &str,
    input: &[u8],
) -> (Vec<u8>, String, i32) {
    let mut outcome = kubectl(program, server, line, input);
    for _ in 0..9 {
        if !outcome.1.contains("Unknown stream id") {
            break;
        }
        outcome = kubectl(program, server, line, input);
    }
    outcome
}

/// Runs kubectl, and returns its stdout, stderr and exit code.
fn kubectl(program: &Path, server: &str, line: &str, input: &[u8]) -> (Vec<u8>, String, i32) {
    let mut child = Command::new(program)
        .args(["--kubeconfig", "/dev/null", "--server", server])
        .args(line.split(' '))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let input = input.to_vec();
    // kubectl may exit without reading its input.
    let writing = std::thread::spawn(move || stdin.write_all(&input));
    let output = child.wait_with_output().unwrap();
    let _ = writing.join().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    (output.stdout, errors, output.status.code().unwrap_or(-1))
}

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_runs_commands() {
    let server = format!("http://{}", serve().await);
    let checks = move || {
        for program in harness::peers::kubectls().unwrap() {
            let shown = program.display();
            let run = |line: &str, input: &[u8]| kubectl_with_retry(&program, &server, line, input);
            let large: Vec<u8> = (0..2_000_000_u32).map(|it| (it >> 3) as u8).collect();
            let (out, errors, code) = run("exec -i p -- cat", &large);
            assert!(
                out == large && code == 0,
                "{shown}: {} bytes, {errors}",
                out.len()
            );
            let (_, errors, code) = run("exec p -- fail 7", b"");
            assert_eq!(code, 7, "{shown}");
            let expected = "it fails\ncommand terminated with exit code 7\n";
            assert_eq!(errors, expected, "{shown}");
            let (out, errors, code) = run("exec p -- much", b"");
            assert!(out.len() == 5_000_000 && code == 0, "{shown}: {errors}");
            let (_, errors, code) = run("exec p -- unknown", b"");
            assert!(
                code == 1 && errors.contains("no such command"),
                "{shown}: {errors}"
            );
        }
    };
    tokio::task::spawn_blocking(checks).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_reports_the_size_of_its_terminal() {
    let server = format!("http://{}", serve().await);
    let checks = move || {
        for program in harness::peers::kubectls().unwrap() {
            let shown = program.display();
            let line = format!(
                "stty rows 33 cols 99; {shown} --kubeconfig /dev/null --server {server} exec -it p -- size"
            );
            // `script` runs its command in a terminal.
            let output = Command::new("script")
                .args(["-qec", &line, "/dev/null"])
                .stdin(Stdio::null())
                .output()
                .unwrap();
            let text = String::from_utf8_lossy(&output.stdout).into_owned();
            assert!(text.contains("99x33"), "{shown}: {text}");
        }
    };
    tokio::task::spawn_blocking(checks).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_forwards_ports() {
    let server = format!("http://{}", serve().await);
    for program in harness::peers::kubectls().unwrap() {
        let shown = program.display().to_string();
        let mut child = tokio::process::Command::new(&program)
            .args(["--kubeconfig", "/dev/null", "--server", &server])
            .args(["port-forward", "p", ":80", ":81"])
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut address = async |port: &str| loop {
            let line = lines.next_line().await.unwrap().unwrap();
            let line = line.strip_prefix("Forwarding from 127").unwrap_or_default();
            if let Some(rest) = line.strip_suffix(&format!(" -> {port}")) {
                return format!("127{rest}");
            }
        };
        let (open, closed) = (address("80").await, address("81").await);
        for _ in 0..3 {
            let mut socket = TcpStream::connect(&open).await.unwrap();
            socket.write_all(b"hello\n").await.unwrap();
            let mut received = String::new();
            socket.read_to_string(&mut received).await.unwrap();
            assert_eq!(received, "HELLO\n", "{shown}");
        }
        let mut socket = TcpStream::connect(&closed).await.unwrap();
        // The read ends with EOF or a reset.
        let _ = socket.read(&mut [0; 8]).await;
        let mut errors = BufReader::new(child.stderr.take().unwrap()).lines();
        let line = loop {
            let line = errors.next_line().await.unwrap().expect("stderr is piped");
            if line.contains("port 81 is closed") {
                break line;
            }
        };
        assert!(
            // The latest kubectl capitalizes the message.
            line.contains("n error occurred forwarding"),
            "{shown}: {line}"
        );
    }
}

#[tokio::test]
async fn the_client_runs_commands() {
    let address = serve().await;
    let wanted = Wanted {
        stdin: true,
        stdout: true,
        stderr: true,
        tty: false,
    };
    let command = async |line: &str| {
        let target = format!("http://{address}/exec?stdin=true&stdout=true&stderr=true&{line}");
        let io = TcpStream::connect(&address).await.unwrap();
        streams::client::exec(io, &target.parse().unwrap(), wanted)
            .await
            .unwrap()
    };
    let mut cat = command("command=cat").await;
    cat.stdin.take().unwrap().write_all(b"meow").await.unwrap();
    let mut text = String::new();
    cat.stdout.unwrap().read_to_string(&mut text).await.unwrap();
    assert_eq!(text, "meow");
    assert_eq!(cat.ending.wait().await, End::Exited(0));
    let mut fail = command("command=fail&command=3").await;
    assert_eq!(fail.ending.wait().await, End::Exited(3));
    let mut unknown = command("command=x").await;
    let failed = End::Failed("no such command".to_owned());
    assert_eq!(unknown.ending.wait().await, failed);
}

#[tokio::test]
async fn invalid_upgrade_requests_are_rejected() {
    let address = serve().await;
    let send = async |headers: &str| {
        let mut socket = TcpStream::connect(&address).await.unwrap();
        let text = format!(
            "POST /exec HTTP/1.1\r\nHost: h\r\nConnection: close, Upgrade\r\n{headers}\r\n"
        );
        socket.write_all(text.as_bytes()).await.unwrap();
        let mut response = String::new();
        socket.read_to_string(&mut response).await.unwrap();
        response
    };
    let response = send("Upgrade: SPDY/3.1\r\n").await;
    assert!(response.starts_with("HTTP/1.1 400 "), "{response}");
    let text = "unable to upgrade: header X-Stream-Protocol-Version does not exist in request with 2 headers\n";
    assert!(response.ends_with(text), "{response}");
    let response = send("Upgrade: SPDY/3.1\r\nX-Stream-Protocol-Version: v9, v8\r\n").await;
    assert!(response.starts_with("HTTP/1.1 403 "), "{response}");
    assert!(
        response.contains("x-accepted-stream-protocol-versions: v4.channel.k8s.io"),
        "{response}"
    );
    assert!(
        response.contains("client supports [v9 v8], server accepts [v5.channel.k8s.io v4."),
        "{response}"
    );
    let response = send("X-Stream-Protocol-Version: v4.channel.k8s.io\r\n").await;
    assert!(response.contains("missing upgrade headers"), "{response}");
    let key = "Upgrade: websocket\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: ";
    let response = send(&format!("{key}13\r\nSec-WebSocket-Protocol: v9\r\n")).await;
    assert!(response.starts_with("HTTP/1.1 403 "), "{response}");
    let response = send(&format!("{key}8\r\n")).await;
    assert!(response.starts_with("HTTP/1.1 400 "), "{response}");
}

/// As Kubernetes does, and its Python client up to version 36 needs.
#[tokio::test]
async fn a_websocket_ends_after_its_close_frame_although_the_client_is_silent() {
    let mut socket = TcpStream::connect(serve().await).await.unwrap();
    let request = "GET /exec?command=much&stdout=true HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
        Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\n\
        Sec-WebSocket-Protocol: v4.channel.k8s.io\r\n\r\n";
    socket.write_all(request.as_bytes()).await.unwrap();
    let mut response = Vec::new();
    let read = socket.read_to_end(&mut response);
    let read = tokio::time::timeout(std::time::Duration::from_secs(60), read).await;
    assert!(read.unwrap().unwrap() > 5_000_000);
    assert!(response.ends_with(&[0x88, 2, 0x03, 0xe8]));
}
