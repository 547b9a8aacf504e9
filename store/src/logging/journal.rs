//! Log output to the systemd journal, in its native protocol: one datagram per line.

#[cfg(test)]
mod tests;

use std::io::Write as _;
use std::os::unix::net::UnixDatagram;
use std::path::Path;

use crate::config::LogLevel;

/// The journal's socket.
pub(super) const SOCKET: &str = "/run/systemd/journal/socket";

/// A socket to the systemd journal.
pub(super) struct Journal {
    socket: UnixDatagram,
    /// The syslog identifier.
    program: String,
}

impl Journal {
    /// Connects to the journal's socket at `path`.
    pub(super) fn open(path: &Path) -> std::io::Result<Self> {
        let socket = UnixDatagram::unbound()?;
        socket.connect(path)?;
        let program = std::env::args_os().next().unwrap_or_default();
        let program = Path::new(&program).file_name().unwrap_or_default();
        Ok(Self {
            socket,
            program: program.to_string_lossy().into_owned(),
        })
    }

    /// Writes one line; to stderr if the journal does not take it, as in etcd.
    pub(super) fn write(&self, level: LogLevel, caller: &str, line: &[u8]) {
        let message = self.message(level, caller, line.trim_ascii_end());
        if self.socket.send(&message).is_err() {
            // There is nowhere to report this error.
            let _ = std::io::stderr().lock().write_all(line);
        }
    }

    fn message(&self, level: LogLevel, caller: &str, line: &[u8]) -> Vec<u8> {
        let priority = match level {
            LogLevel::Debug => "7",
            LogLevel::Info => "6",
            LogLevel::Warn => "4",
            LogLevel::Error => "3",
            _ => "2",
        };
        let package = caller.rsplit_once('/').map_or(".", |(package, _)| package);
        let mut message = Vec::with_capacity(line.len() + 128);
        let fields = [
            ("PRIORITY", priority),
            ("SYSLOG_IDENTIFIER", &self.program),
            ("PACKAGE", package),
        ];
        for (name, value) in fields {
            message.extend_from_slice(format!("{name}={value}\n").as_bytes());
        }
        // The length-prefixed form allows any bytes.
        message.extend_from_slice(b"MESSAGE\n");
        message.extend_from_slice(&(line.len() as u64).to_le_bytes());
        message.extend_from_slice(line);
        message.push(b'\n');
        message
    }
}
