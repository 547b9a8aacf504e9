//! Operating system utilities shared by all components.
//!
//! - [`disk`]: the free space that no import may take.
//! - [`fs`]: private files and directories that survive a power cut.
//! - [`log_file`]: a log file that is rotated by size.
//! - [`memory`]: how much memory this process may use.
//! - [`net`]: IPv6 forwarding that keeps the default route.
//! - [`open_files`]: the limit on open files, and accepting connections when it is reached.
//! - [`process`]: CPU, memory and file descriptor usage of the current process.
//! - [`shell`]: words of the commands that messages offer for pasting.
//! - [`systemd`]: units, `systemctl` and readiness notification.

pub mod address;
pub mod disk;
pub mod fs;
pub mod log_file;
pub mod memory;
pub mod net;
pub mod open_files;
pub mod process;
pub mod shell;
pub mod systemd;
