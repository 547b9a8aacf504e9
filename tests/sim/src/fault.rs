//! Fault events.

/// The start or end of a fault.
#[derive(Clone, Debug)]
pub(crate) enum FaultEvent {
    /// Injects the next random fault.
    Next,
    /// Starts added members and stops removed ones.
    Membership,
    /// A paused member resumes.
    Resume(u64),
    /// A member loses its power for a moment.
    Flicker(u64),
    /// Cut links are healed.
    Mend,
    /// A disk is as fast as before.
    FastDisk(u64),
    /// A full disk has free space again.
    RoomyDisk(u64),
}
