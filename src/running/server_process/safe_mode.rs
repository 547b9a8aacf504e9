//! `pintle up --safe-mode`: only the store and the API server run, so that an object that crashes another component can
//! be deleted. It is suggested after repeated crashes.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use apiserver::flags::Options;

use crate::state::data_dir::{self, CRASHES, SAFE_MODE};

/// The admission plugins that run what users have stored.
const PLUGINS: [&str; 4] = [
    "MutatingAdmissionPolicy",
    "MutatingAdmissionWebhook",
    "ValidatingAdmissionPolicy",
    "ValidatingAdmissionWebhook",
];
/// A server that has run this long is not in a crash loop.
const STABLE_AFTER: Duration = Duration::from_secs(10 * 60);
const SUGGEST_AFTER: u32 = 3;

pub(super) const GREETING: &str = "Safe mode: only the store and the API run, on loopback and without admission \
    webhooks or policies. Pods are left as they are. Repair or delete the objects at fault, and start without --safe-mode.";

pub(super) fn restrict(options: &mut Options) {
    // Pods and other nodes cannot reach it.
    "none".clone_into(&mut options.endpoint_reconciler_type);
    let flags = &mut options.flags;
    flags
        .enable_admission_plugins
        .retain(|it| !PLUGINS.contains(&it.as_str()));
    flags
        .disable_admission_plugins
        .extend(PLUGINS.map(str::to_owned));
}

/// Counts this start as a crash until it is dropped.
pub(super) struct CrashCount(PathBuf);

impl CrashCount {
    /// Suggests safe mode if the previous starts have crashed, and tells `pintle status` of this one's.
    pub(super) fn begin(data_dir: &Path, is_safe_mode: bool) -> Self {
        let path = data_dir.join(CRASHES);
        let recorded = fs::read_to_string(&path).unwrap_or_default();
        let crashes: u32 = recorded.parse().unwrap_or(0);
        if crashes >= SUGGEST_AFTER && !is_safe_mode {
            tracing::warn!(
                "the last {crashes} starts crashed or were killed within ten minutes: if an object is the cause, run {} \
                 and delete it",
                advice(std::env::args_os().skip(1), data_dir)
            );
        }
        // A full disk must not stop the start.
        let _ = fs::write(&path, crashes.saturating_add(1).to_string());
        let marker = data_dir.join(SAFE_MODE);
        let _ = if is_safe_mode {
            fs::write(marker, std::process::id().to_string())
        } else {
            fs::remove_file(marker)
        };
        Self(path)
    }

    pub(super) async fn end_when_stable(self) {
        tokio::time::sleep(STABLE_AFTER).await;
    }
}

impl Drop for CrashCount {
    fn drop(&mut self) {
        // It is missing if it could not be written.
        let _ = fs::remove_file(&self.0);
    }
}

/// The command for safe mode, with the flags of this start except its join token.
fn advice(arguments: impl Iterator<Item = OsString>, data_dir: &Path) -> String {
    let arguments = arguments.map(|it| it.to_string_lossy().into_owned());
    let mut arguments = arguments.peekable();
    let command = arguments.next_if(|it| !it.starts_with('-'));
    let mut words = vec![
        command.unwrap_or_else(|| "up".to_owned()),
        "--safe-mode".to_owned(),
    ];
    while let Some(argument) = arguments.next() {
        let name = argument.split('=').next().unwrap_or_default();
        if !["--token", "--data-dir"].contains(&name) {
            words.push(osutil::shell::word(&*argument));
        } else if name == argument {
            arguments.next();
        }
    }
    data_dir::command(&words.join(" "), data_dir)
}

#[test]
fn the_advice_has_the_flags_in_use_but_no_token() {
    for (given, flags) in [
        (&[][..], "up --safe-mode"),
        (
            &["up", "--data-dir=d", "--snapshot-dir", "a b"],
            "up --safe-mode --snapshot-dir 'a b'",
        ),
        (
            &["join", "--token", "secret", "--no-node"],
            "join --safe-mode --no-node",
        ),
    ] {
        let advice = advice(given.iter().map(OsString::from), Path::new("/d"));
        assert_eq!(advice, format!("`pintle {flags} --data-dir /d`"));
    }
}
