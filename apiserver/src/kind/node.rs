//! Strategies of Node and RuntimeClass.

use super::strategy::{Strategy, Subresource};

pub(super) const NODE: Strategy = Strategy {
    // A kubelet registers its node with its capacity.
    status_on_create: true,
    disabled: &[
        &["/spec/configSource"],
        &["/spec/podPreemptionPolicy"],
        &["/status/config"],
    ],
    subresources: &[Subresource::STATUS],
    ..Strategy::DEFAULT
};

pub(super) const RUNTIME_CLASS: Strategy = Strategy {
    create_on_update: true,
    unconditional_update: false,
    ..Strategy::DEFAULT
};
