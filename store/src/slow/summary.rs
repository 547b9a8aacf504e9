//! Describes an encoded request for the log, also if only its start is known.
//!
//! Only the fields that are listed here are shown, so no value, password or token can be.

use prost::encoding::{WireType, decode_key, decode_varint};

/// The length after which no more fields are added.
const TEXT_BYTES_MAX: usize = 1024;
/// The bytes of a key that are shown.
const KEY_BYTES_MAX: usize = 256;

/// How a field is shown.
#[derive(Clone, Copy)]
enum Form {
    Key,
    Number,
    /// In hexadecimal, as `etcdctl` takes it.
    Lease,
    /// Only its length.
    Size,
    /// A message, whose [`fields`] have this name.
    Message(&'static str),
}

/// The number, name and form of the fields of a method's request, or of a message in it.
fn fields(message: &str) -> &'static [(u32, &'static str, Form)] {
    use Form::{Key, Lease, Message, Number, Size};
    match message {
        "Range" => &[
            (1, "key", Key),
            (2, "range_end", Key),
            (3, "limit", Number),
            (4, "revision", Number),
            (5, "sort_order", Number),
            (6, "sort_target", Number),
            (7, "serializable", Number),
            (8, "keys_only", Number),
            (9, "count_only", Number),
        ],
        "Put" => &[
            (1, "key", Key),
            (2, "value_size", Size),
            (3, "lease", Lease),
        ],
        "DeleteRange" => &[
            (1, "key", Key),
            (2, "range_end", Key),
            (3, "prev_kv", Number),
        ],
        "Txn" => &[
            (1, "compare", Message("Compare")),
            (2, "success", Message("RequestOp")),
            (3, "failure", Message("RequestOp")),
        ],
        "Compare" => &[
            (3, "key", Key),
            (7, "value_size", Size),
            (64, "range_end", Key),
        ],
        "RequestOp" => &[
            (1, "request_range", Message("Range")),
            (2, "request_put", Message("Put")),
            (3, "request_delete_range", Message("DeleteRange")),
            (4, "request_txn", Message("Txn")),
        ],
        "Compact" | "HashKV" => &[(1, "revision", Number)],
        "LeaseRevoke" | "LeaseTimeToLive" => &[(1, "id", Lease)],
        "Lock" | "Campaign" | "Leader" => &[(1, "name", Key), (2, "lease", Lease)],
        "Unlock" => &[(1, "key", Key)],
        _ => &[],
    }
}

/// Describes the request of a gRPC method, such as `key:"a" value_size:3` for `Put`. An ellipsis marks what is cut off.
pub(crate) fn summary(method: &str, request: &[u8]) -> String {
    let mut text = String::new();
    if !fields(method).is_empty() && describe(method, request, &mut text).is_none() {
        text += "...";
    }
    text.trim_end().to_owned()
}

/// Appends the fields of a message; `None` if it stops before the end.
fn describe(message: &str, mut bytes: &[u8], text: &mut String) -> Option<()> {
    while !bytes.is_empty() {
        // Every level adds text, so this also bounds the depth.
        if text.len() > TEXT_BYTES_MAX {
            return None;
        }
        let (number, wire_type) = decode_key(&mut bytes).ok()?;
        let value = decode_varint(&mut bytes).ok()?;
        let len = match wire_type {
            WireType::Varint => 0,
            WireType::LengthDelimited => usize::try_from(value).ok()?,
            _ => return None,
        };
        let content = &bytes[..len.min(bytes.len())];
        match fields(message).iter().find(|field| field.0 == number) {
            None => {}
            Some((_, name, Form::Number | Form::Size)) => {
                *text += &format!("{name}:{} ", value as i64)
            }
            Some((_, name, Form::Lease)) => *text += &format!("{name}:{value:x} "),
            Some((_, name, Form::Key)) => {
                let shown = &content[..content.len().min(KEY_BYTES_MAX)];
                let rest = if shown.len() < len { "..." } else { "" };
                *text += &format!("{name}:\"{}{rest}\" ", shown.escape_ascii());
            }
            Some((_, name, Form::Message(inner))) => {
                *text += &format!("{name}:<");
                describe(inner, content, text)?;
                *text += "> ";
            }
        }
        bytes = bytes.get(len..)?;
    }
    Some(())
}

#[cfg(test)]
mod tests;
