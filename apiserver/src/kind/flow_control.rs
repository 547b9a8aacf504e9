//! The strategy of FlowSchema and PriorityLevelConfiguration.

use super::strategy::{Strategy, Subresource, restore};

pub(super) const FLOW_CONTROL: Strategy = Strategy {
    subresources: &[Subresource {
        prepare: |_, new, old| {
            for path in [
                "/metadata/deletionGracePeriodSeconds",
                "/metadata/generateName",
                "/metadata/uid",
            ] {
                restore(new, old, path);
            }
        },
        ..Subresource::STATUS_ONLY
    }],
    ..Strategy::SPEC_AND_STATUS
};
