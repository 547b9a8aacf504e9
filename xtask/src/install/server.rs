//! A web server on loopback, from which `install.sh` downloads.

use std::fs;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::thread;

/// Serves the files of `directory` until this process ends, and returns their base URL. `alter` gets each file's name,
/// and may change its content after the length has been sent.
pub(super) fn start(
    directory: &Path,
    alter: impl Fn(&str, &mut Vec<u8>) + Send + 'static,
) -> io::Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let url = format!("http://{}", listener.local_addr()?);
    let directory = directory.to_owned();
    thread::spawn(move || {
        while let Ok((stream, _)) = listener.accept() {
            // The client reports a failed download.
            let _ = respond(stream, &directory, &alter);
        }
    });
    Ok(url)
}

fn respond(
    mut stream: TcpStream,
    directory: &Path,
    alter: &impl Fn(&str, &mut Vec<u8>),
) -> io::Result<()> {
    let head: String = BufReader::new(&stream)
        .lines()
        .map_while(Result::ok)
        .take_while(|line| !line.is_empty())
        .collect();
    let path = head.split(' ').nth(1).unwrap_or_default();
    let name = path.rsplit('/').next().unwrap_or_default();
    let Ok(mut content) = fs::read(directory.join(name)) else {
        return stream.write_all(b"HTTP/1.0 404 Not Found\r\n\r\n");
    };
    let length = content.len();
    write!(
        stream,
        "HTTP/1.0 200 OK\r\nContent-Length: {length}\r\n\r\n"
    )?;
    alter(name, &mut content);
    stream.write_all(&content)
}
