//! Authorization checks: `authorizer.group('apps').resource('deployments').check('get').allowed()`.

use api::validate::name;

use super::{Body, Cost, Implementation, Registry};
use crate::access::{AccessCheck, Authorizer, Decision};
use crate::error::{Error, Result, fail};
use crate::types::{AUTHORIZER, GROUP_CHECK, PATH_CHECK, RESOURCE_CHECK};
use crate::value::{Library, Value};

pub(super) fn register(registry: &mut Registry) {
    registry.typed(
        "serviceAccount",
        "Authorizer.(string, string) -> Authorizer",
        Cost::Unit,
        service_account,
    );
    registry.typed(
        "path",
        "Authorizer.(string) -> PathCheck",
        Cost::Unit,
        |args| {
            not_blank("path", &args[1])?;
            refine(args, PATH_CHECK, |check| check.path.get_or_insert_default())
        },
    );
    registry.typed(
        "group",
        "Authorizer.(string) -> GroupCheck",
        Cost::Unit,
        |args| refine(args, GROUP_CHECK, |check| &mut check.group),
    );
    registry.typed(
        "resource",
        "GroupCheck.(string) -> ResourceCheck",
        Cost::Unit,
        |args| {
            not_blank("resource", &args[1])?;
            refine(args, RESOURCE_CHECK, |check| &mut check.resource)
        },
    );
    let refinements: [(&str, Cost, Body); 5] = [
        ("subresource", Cost::Unit, |args| {
            refine(args, RESOURCE_CHECK, |check| &mut check.subresource)
        }),
        ("namespace", Cost::Unit, |args| {
            refine(args, RESOURCE_CHECK, |check| &mut check.namespace)
        }),
        ("name", Cost::Unit, |args| {
            refine(args, RESOURCE_CHECK, |check| &mut check.name)
        }),
        ("fieldSelector", Cost::Selector, |args| {
            refine(args, RESOURCE_CHECK, |check| &mut check.field_selector)
        }),
        ("labelSelector", Cost::Selector, |args| {
            refine(args, RESOURCE_CHECK, |check| &mut check.label_selector)
        }),
    ];
    for (name, cost, body) in refinements {
        registry.typed(name, "ResourceCheck.(string) -> ResourceCheck", cost, body);
    }
    for signature in [
        "PathCheck.(string) -> Decision",
        "ResourceCheck.(string) -> Decision",
    ] {
        registry.add(
            "check",
            signature,
            Cost::Authorization,
            Implementation::Authorize,
        );
    }
    registry.typed("allowed", "Decision.() -> bool", Cost::Unit, |args| {
        Ok(decision(&args[0])?.allowed.into())
    });
    registry.typed("reason", "Decision.() -> string", Cost::Unit, |args| {
        Ok(decision(&args[0])?.reason.clone().into())
    });
    registry.typed("errored", "Decision.() -> bool", Cost::Unit, |args| {
        Ok(decision(&args[0])?.error.is_some().into())
    });
    registry.typed("error", "Decision.() -> string", Cost::Unit, |args| {
        Ok(decision(&args[0])?.error.clone().unwrap_or_default().into())
    });
}

pub(super) fn check(
    args: &[Value<'_>],
    authorizer: Option<&dyn Authorizer>,
) -> Result<Value<'static>> {
    let check = AccessCheck {
        verb: args[1].expect_str()?.to_owned(),
        ..attributes(&args[0])?
    };
    Ok(Library::Decision(authorizer.ok_or(Error::NO_SUCH_OVERLOAD)?.authorize(&check)).into())
}

fn service_account<'a>(args: &[Value<'a>]) -> Result<Value<'a>> {
    let (namespace, account) = (args[1].expect_str()?, args[2].expect_str()?);
    if !name::is_subdomain_name(account, false).is_empty() {
        return fail!("Invalid service account name");
    }
    if !name::is_label_name(namespace, false).is_empty() {
        return fail!("Invalid service account namespace");
    }
    let check = AccessCheck {
        service_account: Some((namespace.to_owned(), account.to_owned())),
        ..AccessCheck::default()
    };
    Ok(Library::Check(AUTHORIZER, check.into()).into())
}

/// The receiver with one attribute set to the argument.
fn refine(
    args: &[Value<'_>],
    stage: &'static str,
    attribute: fn(&mut AccessCheck) -> &mut String,
) -> Result<Value<'static>> {
    let mut check = attributes(&args[0])?;
    args[1].expect_str()?.clone_into(attribute(&mut check));
    Ok(Library::Check(stage, check.into()).into())
}

fn not_blank(what: &str, value: &Value<'_>) -> Result<()> {
    if value.expect_str()?.trim().is_empty() {
        fail!("{what} must not be empty")
    } else {
        Ok(())
    }
}

fn attributes(value: &Value<'_>) -> Result<AccessCheck> {
    match value.as_library() {
        Some(Library::Check(_, check)) => Ok((**check).clone()),
        _ => Err(Error::NO_SUCH_OVERLOAD),
    }
}

fn decision<'v>(value: &'v Value<'_>) -> Result<&'v Decision> {
    match value.as_library() {
        Some(Library::Decision(decision)) => Ok(decision),
        _ => Err(Error::NO_SUCH_OVERLOAD),
    }
}
