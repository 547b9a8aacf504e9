//! Image garbage collection: removes unused images that are too old, and the least recently used ones of a full disk.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use proto::cri;
use reconcile::events::EventType;
use tonic::Status;

use super::containers;
use super::signals::Level;
use crate::base::config::ImageGc;
use crate::host::cri::image;
use crate::state::shared::Shared;

const TIMEOUT: Duration = Duration::from_secs(60);

/// The unused images' ages, which a kubelet restart resets.
#[derive(Debug, Default)]
pub(super) struct Images {
    /// When each was first seen and last used, by ID.
    seen: BTreeMap<String, (Instant, Instant)>,
}

#[derive(Debug)]
struct Unused {
    image: cri::Image,
    age: Duration,
    idle: Duration,
}

impl Images {
    /// Removes images according to the GC policy; `disk` is the image file system.
    pub(super) async fn collect(
        &mut self,
        shared: &Shared,
        disk: Option<Level>,
    ) -> Result<(), Status> {
        let policy = &shared.config.tuning.image_gc;
        let wanted = disk.map_or(0, |disk| excess(policy, disk));
        let chosen = choose(policy, self.unused(shared).await?, wanted);
        let freed = remove(shared, chosen).await;
        if freed < wanted {
            let message = format!(
                "Failed to garbage collect required amount of images. Attempted to free {wanted} bytes, \
                 but only found {freed} bytes eligible to free."
            );
            shared.events.node(
                &shared.config.node_name,
                EventType::Warning,
                "FreeDiskSpaceFailed",
                message,
            );
        }
        shared.images.prune_records().await
    }

    pub(super) async fn remove_all_unused(&mut self, shared: &Shared) -> Result<(), Status> {
        remove(shared, self.unused(shared).await?).await;
        shared.images.prune_records().await
    }

    async fn unused(&mut self, shared: &Shared) -> Result<Vec<Unused>, Status> {
        let mut request = tonic::Request::new(cri::ListImagesRequest::default());
        request.set_timeout(TIMEOUT);
        let images = shared
            .cri
            .images()
            .list_images(request)
            .await?
            .into_inner()
            .images;
        let mut used = BTreeSet::new();
        for container in containers::list(shared).await? {
            used.extend([container.image_id, container.image_ref]);
            used.extend(container.image.map(|image| image.image));
        }
        let now = Instant::now();
        let ids: BTreeSet<&str> = images.iter().map(|image| image.id.as_str()).collect();
        self.seen.retain(|id, _| ids.contains(id.as_str()));
        let mut unused = Vec::new();
        for image in images {
            let names = image.repo_tags.iter().chain(&image.repo_digests);
            let is_used = names.chain([&image.id]).any(|name| used.contains(name));
            let (first, last) = self.seen.entry(image.id.clone()).or_insert((now, now));
            if is_used {
                *last = now;
            } else if !image.pinned {
                let (age, idle) = (now - *first, now - *last);
                unused.push(Unused { image, age, idle });
            }
        }
        Ok(unused)
    }
}

/// The bytes to free.
fn excess(policy: &ImageGc, disk: Level) -> u64 {
    let used = disk.capacity - disk.available;
    let share = |percent: u8| disk.capacity / 100 * i64::from(percent);
    if policy.high_percent == 100 || used < share(policy.high_percent) {
        return 0;
    }
    (used - share(policy.low_percent)).unsigned_abs()
}

fn choose(policy: &ImageGc, mut unused: Vec<Unused>, mut wanted: u64) -> Vec<Unused> {
    unused.sort_by_key(|it| std::cmp::Reverse(it.idle));
    unused.retain(|it| {
        let is_expired = policy.maximum_age.is_some_and(|limit| it.idle > limit);
        let should_remove = is_expired || (wanted > 0 && it.age >= policy.minimum_age);
        if should_remove {
            wanted = wanted.saturating_sub(it.image.size);
        }
        should_remove
    });
    unused
}

/// Returns the bytes freed. One image that cannot be removed does not keep the others.
async fn remove(shared: &Shared, images: Vec<Unused>) -> u64 {
    let mut freed = 0_u64;
    for Unused { image: old, .. } in images {
        let mut request = tonic::Request::new(cri::RemoveImageRequest {
            image: Some(image(&old.id)),
        });
        request.set_timeout(TIMEOUT);
        let name = old.repo_tags.first().unwrap_or(&old.id);
        match shared.cri.images().remove_image(request).await {
            Ok(_) => {
                tracing::warn!(image = name, bytes = old.size, "removed unused image");
                freed = freed.saturating_add(old.size);
            }
            Err(error) => shared.failures.warn("remove an unused image", name, error),
        }
    }
    freed
}
