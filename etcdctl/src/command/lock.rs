//! The `lock` command: holds a distributed lock until a signal arrives or a child command exits.
//!
//! The lock is a key `<name>/<lease>` attached to a lease that this process keeps alive: if the process dies, the lock
//! is released `--ttl` seconds later. If the lock is lost or the process dies, the command is terminated with its
//! descendants.

mod job;
mod relay;
pub(crate) mod supervisor;

use std::ffi::OsStr;
use std::io::Write as _;
use std::os::unix::ffi::OsStrExt;
use std::pin::pin;
use std::process::ExitStatus;

use bytes::Bytes;
use tokio::time::timeout;

use super::holder::{Holder, Role};
use super::process_tree::ProcessTree;
use crate::child;
use crate::exit::{self, Done, Failure};
use crate::flag::{Flag, Kind, Parsed};
use crate::session::{Context, Session};
use crate::tree::{Action, Command, Group};

pub(super) const COMMAND: Command = Command {
    name: "lock",
    usage: "[flags] <lockname> [command arg1 arg2 ...]",
    short: "Acquires a named distributed lock",
    long: "\
Waits for a named lock, prints its key, and holds it until this command is interrupted.

With a command, holds the lock while the command runs and exits with its exit code. The command
receives the lock in the environment variables ETCD_LOCK_KEY and ETCD_LOCK_REV. Signals are passed
on to it, and it is terminated with its descendants if the lock is lost or etcdctl is killed.

  etcdctl lock backup -- sh -c 'backup /var/lib'",
    group: Group::Concurrency,
    flags: &[Flag::new(
        "ttl",
        Kind::Int,
        "10",
        "session TTL in seconds: the lock is released this long after this process dies",
    )],
    shared: &[],
    commands: &[],
    action: Action::Run(run),
};

fn run(session: &mut Session<'_>, mut flags: Parsed) -> Done {
    let [name, command @ ..] = flags.args.as_slice() else {
        let text = "lock takes a lock name argument and an optional command to execute";
        return Err(Failure::args(text));
    };
    let (name, command) = (Bytes::from(name.clone()), command.to_vec());
    let ttl = flags.int("ttl");
    let mut context = session.connect(&mut flags)?;
    let mut holder = Holder::acquire(&mut context, Role::Lock, name, Bytes::new(), ttl)?;
    if command.is_empty() {
        return holder.hold_until_signal(&mut context);
    }
    let outcome = run_job(&mut context, &mut holder, &command);
    // A failed release is logged, and the lease expires by itself: the exit code is the job's.
    let _ = holder.release(&mut context);
    outcome
}

/// Runs `command` until it exits or the lock is lost.
fn run_job(context: &mut Context<'_>, holder: &mut Holder, command: &[Vec<u8>]) -> Done {
    let variables = [
        ("ETCD_LOCK_KEY", OsStr::from_bytes(holder.key()).to_owned()),
        ("ETCD_LOCK_REV", holder.revision().to_string().into()),
    ];
    let (env, io) = (context.env, &mut *context.io);
    io.stdout.flush()?;
    if env.is_program() && ProcessTree::is_visible() {
        let job = job::run(io, holder, command, &variables);
        return exit_code(context.runtime.block_on(job)?);
    }
    // A program that calls this crate as a library keeps its signals, and cannot be executed as a supervisor.
    context.runtime.block_on(async {
        let job = child::start(env, io.child_output, command, &variables);
        let job = job.map_err(|why| Failure::new(exit::ERROR, why))?;
        let mut processes = ProcessTree::of(&job);
        let mut finished = pin!(job.wait_with_output());
        let (output, loss) = tokio::select! {
            biased;
            loss = holder.lost() => {
                let failure = holder.report(io, &loss);
                processes.terminate(holder.grace).await;
                // A process that may not be signalled must not keep this one from exiting.
                let Ok(output) = timeout(holder.grace, finished).await else {
                    return Err(failure);
                };
                (output?, Some(failure))
            }
            output = &mut finished => (output?, None),
        };
        io.stdout.write_all(&output.stdout)?;
        io.stderr.write_all(&output.stderr)?;
        loss.map_or_else(|| exit_code(output.status), Err)
    })
}

/// Propagates the exit code of a failed child.
fn exit_code(ended: ExitStatus) -> Done {
    let Some(why) = child::failed(ended) else {
        return Ok(());
    };
    let code = ended.code().and_then(|code| u8::try_from(code).ok());
    Err(Failure::new(code.unwrap_or(u8::MAX), why))
}
