//! The APIService strategy.

use super::strategy::{Strategy, Subresource};
use crate::aggregate;

pub(super) const API_SERVICE: Strategy = Strategy {
    unconditional_update: false,
    prepare_create: |ctx, new| aggregate::prepare_create(new, ctx.now),
    subresources: &[Subresource::STATUS_ONLY],
    ..Strategy::DEFAULT
};
