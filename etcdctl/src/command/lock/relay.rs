//! The signals that `lock` passes on to its job.

use std::io;
use std::os::unix::net;

use rustix::process::Signal;
use signal_hook::iterator::backend::SignalDelivery;
use signal_hook::iterator::exfiltrator::WithRawSiginfo;
use tokio::io::AsyncReadExt as _;
use tokio::net::UnixStream;

use crate::command::process_tree::ProcessTree;
use crate::command::signals::ignored_mask;

/// The signals that ask a job to stop.
const STOPPING: [Signal; 4] = [Signal::HUP, Signal::INT, Signal::QUIT, Signal::TERM];
const USER_DEFINED: [Signal; 2] = [Signal::USR1, Signal::USR2];

/// Catches the signals from its creation on.
pub(super) struct Relay {
    delivery: SignalDelivery<UnixStream, WithRawSiginfo>,
    /// Whether the job has been asked to stop.
    pub(super) is_stopping: bool,
}

impl Relay {
    /// A signal that is ignored, as SIGHUP is under `nohup`, stays so, and the job inherits that.
    pub(super) fn new() -> io::Result<Self> {
        let ignored = ignored_mask()?;
        let all = STOPPING.into_iter().chain(USER_DEFINED).map(Signal::as_raw);
        let caught = all.filter(|number| ignored & (1 << (number - 1)) == 0);
        let (read, write) = net::UnixStream::pair()?;
        read.set_nonblocking(true)?;
        let read = UnixStream::from_std(read)?;
        Ok(Self {
            delivery: SignalDelivery::with_pipe(read, write, WithRawSiginfo, caught)?,
            is_stopping: false,
        })
    }

    /// Waits for a signal. Cancel safe.
    pub(super) async fn received(&mut self) {
        // This cannot fail while `delivery` holds the other end.
        let _ = self.delivery.get_read_mut().read_u8().await;
    }

    /// Sends the signals that have arrived to `job`.
    pub(super) fn pass_on(&mut self, job: &mut ProcessTree) {
        for info in self.delivery.pending() {
            let Some(signal) = Signal::from_named_raw(info.si_signo) else {
                continue;
            };
            self.is_stopping |= STOPPING.contains(&signal);
            // A terminal signals the whole process group, and many programs skip their cleanup at a second Ctrl-C.
            // Its hangup, however, may reach only the session's leader.
            let is_typed = info.si_code == libc::SI_KERNEL && signal != Signal::HUP;
            if !(is_typed && job.is_in_own_group()) {
                job.signal(signal);
            }
        }
    }
}
