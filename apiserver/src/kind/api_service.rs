//! The APIService strategy.

use super::strategy::{Strategy, Subresource};
use crate::extension_api;

pub(super) const API_SERVICE: Strategy = Strategy {
    unconditional_update: false,
    prepare_create: |ctx, new| extension_api::prepare_create(new, ctx.now),
    subresources: &[Subresource::STATUS_ONLY],
    ..Strategy::DEFAULT
};
