//! Who hears what a program says.
//!
//! `kubectl run -i` comes after the start of its container, when a quick program has said everything already. So a container
//! that wants its input once, which is how it tells that somebody will come, has its first words kept for whoever does.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use crate::stream::Stream;

/// How long a program waits for a listener who does not read.
const PATIENCE: Duration = Duration::from_secs(10);

/// Bytes that are kept. Whoever says more unheard is no quick program, and nobody gets a part of it.
const KEPT_MAX: usize = 32 << 10;

/// The outputs of somebody attached.
#[derive(Debug)]
pub(super) struct Listener {
    pub(super) output: Option<Stream>,
    pub(super) errors: Option<Stream>,
}

/// Words, each with the name of their stream.
type Words = Vec<(&'static str, Vec<u8>)>;

/// See the module.
#[derive(Debug)]
pub(super) struct Audience {
    /// Nothing once the program has ended.
    listeners: RefCell<Option<Vec<Rc<Listener>>>>,
    /// What nobody has heard; nothing if that is not kept, or not any more.
    unheard: RefCell<Option<Words>>,
}

impl Listener {
    /// Whether it listens.
    async fn hear(&self, bytes: &[u8], name: &str) -> bool {
        let stream = match name {
            "stdout" => &self.output,
            _ => &self.errors,
        };
        let Some(stream) = stream else { return true };
        let written = tokio::time::timeout(PATIENCE, stream.write_all(bytes)).await;
        matches!(written, Ok(Ok(())))
    }
}

impl Audience {
    /// Nobody yet; `is_expected` says whether somebody will come.
    pub(super) fn new(is_expected: bool) -> Self {
        Self {
            listeners: RefCell::new(Some(Vec::new())),
            unheard: RefCell::new(is_expected.then(Vec::new)),
        }
    }

    /// Tells all who are there.
    pub(super) async fn tell(&self, bytes: &[u8], name: &'static str) {
        self.keep(bytes, name);
        let listeners = self.listeners.borrow().clone();
        for one in listeners.into_iter().flatten() {
            if !one.hear(bytes, name).await
                && let Some(listeners) = &mut *self.listeners.borrow_mut()
            {
                listeners.retain(|other| !Rc::ptr_eq(other, &one));
            }
        }
    }

    /// One more, who is told first what nobody has heard.
    pub(super) async fn join(&self, one: Listener) {
        while let Some(words) = self.next_unheard() {
            for (name, bytes) in words {
                one.hear(&bytes, name).await;
            }
        }
        if let Some(listeners) = &mut *self.listeners.borrow_mut() {
            listeners.push(Rc::new(one));
        }
    }

    /// The program has ended: closes the streams of all.
    pub(super) fn end(&self) {
        self.listeners.take();
    }

    fn keep(&self, bytes: &[u8], name: &'static str) {
        let mut unheard = self.unheard.borrow_mut();
        let Some(words) = &mut *unheard else { return };
        let kept: usize = words.iter().map(|(_, bytes)| bytes.len()).sum();
        match kept + bytes.len() <= KEPT_MAX {
            true => words.push((name, bytes.to_vec())),
            false => *unheard = None,
        }
    }

    /// Nothing is kept any more once there is nothing more.
    fn next_unheard(&self) -> Option<Words> {
        let mut unheard = self.unheard.borrow_mut();
        let words = std::mem::take(unheard.as_mut()?);
        if words.is_empty() {
            *unheard = None;
            return None;
        }
        Some(words)
    }
}

#[cfg(test)]
mod tests;
