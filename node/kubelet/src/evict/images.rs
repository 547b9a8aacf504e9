//! Image garbage collection: when disk usage is high, removes unused images, least recently used first.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use proto::cri;
use tonic::Status;

use crate::cri::{Cri, image};
use crate::pressure::Free;

/// Images go when so many hundredths of the disk are full,
const HIGH: i64 = 85;
/// until only so many are.
const LOW: i64 = 80;
/// No image goes that has not been there for so long.
const YOUNG: Duration = Duration::from_secs(120);

/// When images were seen first and used last.
#[derive(Debug, Default)]
pub(super) struct Images {
    seen: BTreeMap<String, (Instant, Instant)>,
}

impl Images {
    /// Removes unused images if the disk is full, and all of them if `urgent`.
    pub(super) async fn clean(
        &mut self,
        cri: &Cri,
        free: &Free,
        urgent: bool,
    ) -> Result<(), Status> {
        let request = cri::ListImagesRequest::default();
        let images = cri.images().list_images(request).await?.into_inner().images;
        let request = cri::ListContainersRequest::default();
        let containers = cri.runtime().list_containers(request).await?.into_inner();
        let mut used = BTreeSet::new();
        for container in containers.containers {
            used.extend([container.image_id, container.image_ref]);
            used.extend(container.image.map(|image| image.image));
        }
        let now = Instant::now();
        let ids: BTreeSet<&str> = images.iter().map(|image| image.id.as_str()).collect();
        self.seen.retain(|id, _| ids.contains(id.as_str()));
        let mut unused = Vec::new();
        for image in &images {
            let names = image.repo_tags.iter().chain(&image.repo_digests);
            let is_used = names.chain([&image.id]).any(|name| used.contains(name));
            let (first, last) = self.seen.entry(image.id.clone()).or_insert((now, now));
            if is_used {
                *last = now;
            } else if !image.pinned && (urgent || first.elapsed() >= YOUNG) {
                unused.push((*last, image));
            }
        }
        let (left, all) = free.disk;
        let full = all - left;
        if !urgent && full * 100 < all * HIGH {
            return Ok(());
        }
        let mut excess = if urgent { all } else { full - all * LOW / 100 };
        unused.sort_by_key(|(last, _)| *last);
        for (_, old) in unused {
            if excess <= 0 {
                break;
            }
            let request = cri::RemoveImageRequest {
                image: Some(image(&old.id)),
            };
            cri.images().remove_image(request).await?;
            let name = old.repo_tags.first().unwrap_or(&old.id);
            tracing::warn!(
                image = name,
                bytes = old.size,
                "disk is short of space, removed unused image"
            );
            excess -= i64::try_from(old.size).unwrap_or(i64::MAX);
        }
        Ok(())
    }
}
