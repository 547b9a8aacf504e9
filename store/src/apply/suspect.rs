//! Names the command that has most likely made a batch slow. Timing each command would slow all of them.

use bytes::Bytes;
use prost::Message as _;

use super::cost;
use crate::command::Command;
use crate::slow::summary;

/// Describes the largest command of unbounded cost, or else the largest, with its user and without values.
pub(super) fn describe(commands: &[Bytes]) -> Option<String> {
    let commands = commands.iter().filter(|data| !data.is_empty());
    let data = commands.max_by_key(|data| (!cost::is_bounded(data), data.len()))?;
    let (_, caller, command) = Command::decode_by(data).ok()?;
    let content = match command {
        Command::Put(put) => summary("Put", &put.encode_to_vec()),
        Command::DeleteRange(delete) => summary("DeleteRange", &delete.encode_to_vec()),
        Command::Txn(txn) => summary("Txn", &txn.encode_to_vec()),
        Command::LeaseRevoke(revoke) => format!("id:{:x}", revoke.id),
        Command::LeaseExpire(expire) => format!("id:{:x}", expire.id),
        _ => String::new(),
    };
    let kind = Command::kind_name(data);
    Some(format!(
        "{kind}:<{content}> size:{} username:{:?}",
        data.len(),
        caller.user
    ))
}
