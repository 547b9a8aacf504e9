//! The ImageLocality score plugin: prefers nodes that already have the pod's images, weighted by image size. An image
//! on few nodes counts less, so that its pods do not all land on them.

use super::{MAX_SCORE, Plugin};
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::Pod;

const MIB: i64 = 1024 * 1024;
/// Total image sizes below this all score 0.
const MIN_THRESHOLD: i64 = 23 * MIB;
/// The size, per image, at which the score is highest.
const MAX_THRESHOLD: i64 = 1000 * MIB;

/// Scores nodes by the size of the pod's images that they already have.
#[derive(Clone, Copy, Debug)]
pub(super) struct ImageLocality;

impl Plugin for ImageLocality {
    fn name(&self) -> &'static str {
        "ImageLocality"
    }

    fn score(&self, pod: &Pod, world: &Snapshot, hosts: &[&NodeInfo]) -> Option<Vec<i64>> {
        let found: Vec<_> = pod
            .images
            .iter()
            .filter_map(|name| world.images.get(name))
            .collect();
        if found.is_empty() {
            return None;
        }
        let nodes = world.len();
        let scaled_sizes: Vec<_> = found
            .into_iter()
            .map(|image| (image, scaled(image.size, image.slots.len(), nodes)))
            .collect();
        let most = MAX_THRESHOLD * i64::try_from(pod.images.len()).unwrap_or(1);
        let score = |host: &&NodeInfo| {
            let present = scaled_sizes
                .iter()
                .filter(|(image, _)| image.slots.contains(&host.slot));
            let sum = present
                .map(|(_, scaled_sizes)| *scaled_sizes)
                .fold(0, i64::saturating_add);
            MAX_SCORE * (sum.clamp(MIN_THRESHOLD, most) - MIN_THRESHOLD) / (most - MIN_THRESHOLD)
        };
        Some(hosts.iter().map(score).collect())
    }
}

/// The size of an image, scaled by the fraction of nodes that have it.
#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    reason = "upstream's arithmetic"
)]
fn scaled(size: i64, nodes_with_image: usize, nodes: usize) -> i64 {
    let spread = nodes_with_image as f64 / nodes as f64;
    (size as f64 * spread) as i64
}
