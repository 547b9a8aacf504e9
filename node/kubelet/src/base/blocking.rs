//! Reads of a file system that may hang, such as a network mount.
//!
//! A system call cannot be cancelled. So that a hung path costs one thread however often it is read, reads of the same
//! path take turns.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;

type Turn = tokio::sync::Mutex<()>;

/// Global, because a stuck thread outlives the kubelet that started it.
static IN_FLIGHT: Mutex<BTreeMap<PathBuf, Weak<Turn>>> = Mutex::new(BTreeMap::new());

/// Runs `work` on a thread of its own. Fails with [`io::ErrorKind::TimedOut`] after `timeout`.
pub(crate) async fn read<T: Send + 'static>(
    path: PathBuf,
    timeout: Duration,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let reading = async {
        let turn = turn(&path).lock_owned().await;
        let task = faults::detached(move || {
            let _turn = turn;
            work(&path)
        });
        task.await?
    };
    tokio::time::timeout(timeout, reading).await?
}

fn turn(path: &Path) -> Arc<Turn> {
    let mut all = IN_FLIGHT.lock();
    all.retain(|_, turn| turn.strong_count() > 0);
    let turn = all.get(path).and_then(Weak::upgrade).unwrap_or_default();
    all.insert(path.to_owned(), Arc::downgrade(&turn));
    turn
}

#[cfg(test)]
#[tokio::test]
async fn a_hung_path_takes_one_thread_and_holds_up_no_other() {
    let (short, long) = (Duration::from_millis(10), Duration::from_secs(600));
    let (release, hang) = std::sync::mpsc::channel::<()>();
    let first = read("hung".into(), short, move |_| Ok(hang.recv())).await;
    assert_eq!(first.unwrap_err().kind(), io::ErrorKind::TimedOut);
    let second = read("hung".into(), short, |_| Ok(())).await;
    assert_eq!(second.unwrap_err().kind(), io::ErrorKind::TimedOut);
    read("other".into(), long, |_| Ok(())).await.unwrap();
    drop(release);
    read("hung".into(), long, |_| Ok(())).await.unwrap();
}
