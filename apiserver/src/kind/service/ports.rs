//! The node port allocator: one bitmap in the store, updated by compare-and-swap (`/registry/ranges/servicenodeports`,
//! as in Kubernetes).

#[cfg(test)]
mod tests;

use std::ops::RangeInclusive;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use rand::Rng as _;
use rand::seq::IteratorRandom as _;
use serde_json::{Value, json};

use super::held_ports;
use crate::cache::Cache;
use crate::fault::{Result, Status};
use crate::request_context::RequestContext;
use crate::storage::{Current, Store, Stored, encoding, keys};

const KEY: &str = "ranges/servicenodeports";

/// The allocated ports of a range, encoded like Go's `big.Int`: the last byte holds the first eight.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Bitmap(Vec<u8>);

impl Bitmap {
    pub(crate) fn has(&self, at: usize) -> bool {
        let byte = self
            .0
            .len()
            .checked_sub(1 + at / 8)
            .map(|offset| self.0[offset]);
        byte.is_some_and(|byte| byte & (1 << (at % 8)) != 0)
    }

    pub(crate) fn set(&mut self, at: usize, taken: bool) {
        while self.0.len() < 1 + at / 8 {
            self.0.insert(0, 0);
        }
        let offset = self.0.len() - 1 - at / 8;
        if taken {
            self.0[offset] |= 1 << (at % 8);
        } else {
            self.0[offset] &= !(1 << (at % 8));
        }
    }
}

/// A request for a node port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PortRequest {
    /// This specific port.
    This(u16),
    /// Any free port.
    Any,
}

/// Why a node port cannot be allocated. The messages match Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PortError {
    #[error("provided port is already allocated")]
    Already,
    #[error("provided port is not in the valid range. The range of valid ports is {0}-{1}")]
    Outside(u16, u16),
    #[error("range is full")]
    Full,
}

/// Allocates node ports, all or none. Ports of existing Services count as allocated.
///
/// # Errors
/// The inner error is the port that is unavailable, with its index. The outer one is a failed write to the store.
pub(crate) async fn take(
    cache: &Cache,
    ctx: &RequestContext,
    requests: &[PortRequest],
) -> Result<std::result::Result<Vec<u16>, (usize, PortError)>> {
    let range = &ctx.shared.ranges.ports;
    let mut given = Vec::new();
    let mut rejected = None;
    change(cache, &ctx.store(cache), range, |bitmap| {
        given.clear();
        rejected = None;
        for (at, request) in requests.iter().enumerate() {
            match one(bitmap, range, *request) {
                Ok(port) => given.push(port),
                Err(why) => {
                    rejected = Some((at, why));
                    return false;
                }
            }
        }
        true
    })
    .await?;
    Ok(rejected.map_or(Ok(given), Err))
}

fn one(
    bitmap: &mut Bitmap,
    range: &RangeInclusive<u16>,
    request: PortRequest,
) -> std::result::Result<u16, PortError> {
    let offset = |port: u16| usize::from(port - range.start());
    let port = match request {
        PortRequest::This(port) if !range.contains(&port) => {
            return Err(PortError::Outside(*range.start(), *range.end()));
        }
        PortRequest::This(port) if bitmap.has(offset(port)) => return Err(PortError::Already),
        PortRequest::This(port) => port,
        PortRequest::Any => {
            let size = usize::from(range.end() - range.start()) + 1;
            // The lower band is preferably left for explicitly requested ports (KEP-3668).
            let band = if size < 16 {
                0
            } else {
                (size / 32).clamp(16, 128)
            };
            let free = |bitmap: &Bitmap, offsets: std::ops::Range<usize>| {
                let free = offsets.filter(|offset| !bitmap.has(*offset));
                free.choose(&mut rand::rng())
            };
            let start = rand::rng().random_range(band..size.max(band + 1)).min(size);
            let found = free(bitmap, start..size)
                .or_else(|| free(bitmap, band..start))
                .or_else(|| free(bitmap, 0..band));
            let offset = found.and_then(|offset| u16::try_from(offset).ok());
            range.start() + offset.ok_or(PortError::Full)?
        }
    };
    bitmap.set(offset(port), true);
    Ok(port)
}

/// Releases node ports.
pub(crate) async fn deallocate(cache: &Cache, ctx: &RequestContext, ports: &[u16]) {
    let (store, range) = (ctx.store(cache), &ctx.shared.ranges.ports);
    let done = change(cache, &store, range, |bitmap| {
        for port in ports.iter().filter(|port| range.contains(port)) {
            bitmap.set(usize::from(port - range.start()), false);
        }
        true
    });
    if let Err(error) = done.await {
        // The repair controller releases them later.
        tracing::warn!(?ports, %error, "failed to release node ports");
    }
}

/// Updates the bitmap by compare-and-swap, one request at a time. `change` returns whether to write.
pub(crate) async fn change(
    cache: &Cache,
    store: &Store,
    range: &RangeInclusive<u16>,
    mut change: impl FnMut(&mut Bitmap) -> bool,
) -> Result<()> {
    let key = format!("{}{KEY}", cache.prefix());
    let range_text = format!("{}-{}", range.start(), range.end());
    let _turn = cache.writers.turn(&key).await;
    let (mut found, _) = store.get(key.as_bytes()).await?;
    loop {
        let known = found.as_ref().and_then(|stored| read(stored, &range_text));
        let mut bitmap = known.unwrap_or_else(|| of_services(cache, range));
        if !change(&mut bitmap) {
            return Ok(());
        }
        let value = encoding::encode(&mut written(&bitmap, &range_text), true);
        let value = value.map_err(Status::internal)?;
        let revision = found.as_ref().map_or(0, |stored| stored.revision);
        match store.update(key.as_bytes(), revision, value, 0).await? {
            Ok(_) => return Ok(()),
            Err(Current { stored }) => found = stored,
        }
    }
}

/// Returns the node ports that existing Services use.
pub(crate) fn of_services(cache: &Cache, range: &RangeInclusive<u16>) -> Bitmap {
    let mut bitmap = Bitmap::default();
    let snapshot = cache.snapshot(keys::SERVICES);
    for service in snapshot.from("", "").filter_map(|entry| entry.tree().ok()) {
        for port in held_ports(&service["spec"]) {
            if range.contains(&port) {
                bitmap.set(usize::from(port - range.start()), true);
            }
        }
    }
    bitmap
}

/// Decodes a stored `RangeAllocation`; `None` if it is for another range.
fn read(stored: &Stored, range: &str) -> Option<Bitmap> {
    let object = encoding::decode(&stored.value).ok()?;
    let data = object["data"].as_str().unwrap_or_default();
    let bytes = BASE64_STANDARD.decode(data).ok()?;
    (object["range"] == range).then_some(Bitmap(bytes))
}

fn written(bitmap: &Bitmap, range: &str) -> Value {
    json!({
        "apiVersion": "v1",
        "kind": "RangeAllocation",
        "metadata": {},
        "range": range,
        "data": BASE64_STANDARD.encode(&bitmap.0),
    })
}
