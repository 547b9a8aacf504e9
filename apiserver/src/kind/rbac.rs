//! The strategy of roles and role bindings, which prevents privilege escalation.

use api::status::Reason;
use serde_json::Value;

use super::strategy::Strategy;
use crate::authz::rbac::escalation::EscalationError;
use crate::fault::{Result, Status};
use crate::object;
use crate::request_context::RequestContext;

pub(super) const RBAC: Strategy = Strategy {
    create_on_update: true,
    authorize: prevent_escalation,
    ..Strategy::DEFAULT
};

fn prevent_escalation(ctx: &RequestContext, new: &Value, old: Option<&Value>) -> Result<()> {
    let (group, plural) = (&ctx.endpoint.group, &ctx.endpoint.plural);
    let granted = ctx.shared.gate.may_grant(&ctx.user, new, old);
    granted.map_err(|error| match error {
        EscalationError::Forbidden(why) => Status::forbidden(group, plural, object::name(new), why),
        EscalationError::NoRole(why) => Status::failure(Reason::NotFound, why),
    })
}
