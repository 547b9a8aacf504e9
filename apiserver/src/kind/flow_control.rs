//! The strategy of FlowSchema and PriorityLevelConfiguration.

use super::strategy::{Strategy, Subresource};

pub(super) const FLOW_CONTROL: Strategy = Strategy {
    subresources: &[Subresource::STATUS_ONLY],
    ..Strategy::SPEC_AND_STATUS
};
