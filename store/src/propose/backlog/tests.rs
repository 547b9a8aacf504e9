use super::*;

#[test]
fn puts_cannot_starve_other_commands() {
    let put = Command::Put(Default::default());
    let compact = Command::Compact(Default::default());
    let backlog = Backlog::new(IntGauge::new("pending", "pending").unwrap());
    let fill = |command, bytes| -> Vec<_> {
        std::iter::from_fn(|| backlog.admit(command, bytes)).collect()
    };
    // Each round relies on the previous one's admitted and rejected shares being released.
    for (bytes, expected) in [
        (1, (61_440, 4_096)),
        (1 << 20, (240, 16)),
        (1, (61_440, 4_096)),
    ] {
        let (puts, others) = (fill(&put, bytes), fill(&compact, bytes));
        assert_eq!((puts.len(), others.len()), expected);
        assert_eq!(backlog.pending.get() as usize, puts.len() + others.len());
    }
}
