//! The ImageLocality score plugin: prefers nodes that already have the pod's images, weighted by image size. An image
//! on few nodes counts less, so that its pods do not all land on them.

use super::{BEST, Plugin};
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::Pod;

const MIB: i64 = 1024 * 1024;
/// Total image sizes below this all score 0.
const LEAST: i64 = 23 * MIB;
/// The size, per image, at which the score is highest.
const MOST: i64 = 1000 * MIB;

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
        let worth: Vec<_> = found
            .into_iter()
            .map(|image| (image, scaled(image.size, image.slots.len(), nodes)))
            .collect();
        let most = MOST * i64::try_from(pod.images.len()).unwrap_or(1);
        let score = |host: &&NodeInfo| {
            let there = worth
                .iter()
                .filter(|(image, _)| image.slots.contains(&host.slot));
            let sum = there.map(|(_, worth)| *worth).fold(0, i64::saturating_add);
            BEST * (sum.clamp(LEAST, most) - LEAST) / (most - LEAST)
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
fn scaled(size: i64, having: usize, nodes: usize) -> i64 {
    let spread = having as f64 / nodes as f64;
    (size as f64 * spread) as i64
}
