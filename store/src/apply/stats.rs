//! Statistics of one applied batch, used for metrics.

use proto::etcdserverpb as pb;
use proto::etcdserverpb::response_op::Response;

use super::{Effect, Outcome, Reply};
use crate::command::Command;

/// A command's type name, and whether it succeeded.
pub(crate) type Kind = (&'static str, bool);

/// Operation counts of an applied batch. As in etcd, a range or put inside a transaction counts too.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ApplyStats {
    /// Number of range reads.
    pub(crate) ranges: u64,
    /// Number of puts.
    pub(crate) puts: u64,
    /// Deletions, each of a key or a range.
    pub(crate) deletes: u64,
    /// Transactions with more than one operation.
    pub(crate) txns: u64,
    /// Number of watch events.
    pub(crate) events: u64,
    /// Bytes of keys and values that were put.
    pub(crate) put_bytes: u64,
    /// Command counts by kind.
    pub(crate) commands: Vec<(Kind, usize)>,
}

impl ApplyStats {
    /// Records an encoded command and its outcome.
    pub(super) fn record(&mut self, command: &[u8], outcome: &Outcome, effects: &[Effect]) {
        let kind = (Command::kind_name(command), outcome.is_ok());
        match self.commands.iter_mut().find(|(known, _)| *known == kind) {
            Some((_, count)) => *count += 1,
            None => self.commands.push((kind, 1)),
        }
        let before = (self.ranges, self.puts, self.deletes);
        match outcome {
            Ok(Reply::Put(_)) => self.puts += 1,
            Ok(Reply::DeleteRange(_)) => self.deletes += 1,
            Ok(Reply::Txn(reply)) => self.transaction(reply),
            _ => {}
        }
        for effect in effects {
            let Effect::Events(_, events) = effect else {
                continue;
            };
            let listed = events.iter().filter(|event| event.kv.is_some()).count();
            let count = (listed + crate::mvcc::omitted(events)) as u64;
            self.events += count;
            if let Ok(Reply::LeaseRevoke(_) | Reply::Done) = outcome {
                self.deletes += count;
            }
            let pairs = events.iter().filter_map(|event| event.kv.as_ref());
            // A deletion has version 0.
            let put = pairs.filter(|kv| kv.version > 0);
            self.put_bytes += put
                .map(|kv| (kv.key.len() + kv.value.len()) as u64)
                .sum::<u64>();
        }
        let after = self.ranges + self.puts + self.deletes;
        if after - (before.0 + before.1 + before.2) > 1 {
            self.txns += 1;
        }
    }

    fn transaction(&mut self, reply: &pb::TxnResponse) {
        for response in &reply.responses {
            match &response.response {
                Some(Response::ResponseRange(_)) => self.ranges += 1,
                Some(Response::ResponsePut(_)) => self.puts += 1,
                Some(Response::ResponseDeleteRange(_)) => self.deletes += 1,
                Some(Response::ResponseTxn(inner)) => self.transaction(inner),
                None => {}
            }
        }
    }
}
