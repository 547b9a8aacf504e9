//! The generation that a copy gets when a command makes it the volume's current one.

use super::inventory::Inventory;

/// What is known about the copies of one volume.
pub(super) struct Generations {
    /// The highest on this node's disk, in a PV, or in a Node's report.
    pub(super) highest: u64,
    /// Whether this node has a copy of that generation.
    is_here: bool,
}

impl Generations {
    /// Those of the directory `name`.
    pub(super) async fn read(node: &Inventory, name: &str) -> anyhow::Result<Self> {
        let mut highest = node.volumes.highest_generation(name)?;
        if let Ok(cluster) = node.cluster() {
            highest = highest.max(cluster.generation(name));
            highest = highest.max(cluster.reported_generation(name).await?);
        }
        let mut copies = node.entries.iter().filter(|it| it.directory() == name);
        let is_here = copies.any(|it| it.disk.generation().is_ok_and(|own| own == highest));
        Ok(Self { highest, is_here })
    }

    /// That of the current copy from now on. It must exceed those of all other nodes.
    pub(super) fn next(&self, is_move: bool) -> u64 {
        let stays = !is_move && (self.is_here || self.highest == 0);
        self.highest.saturating_add(u64::from(!stays))
    }
}
