//! Equality and order.

use std::cmp::Ordering;

use super::{Library, Value};
use crate::error::{Error, Result, fail};

impl Value<'_> {
    /// The operator `==`, under which anything can be compared with `null`.
    pub(crate) fn equals_nullable(&self, other: &Self) -> Result<bool> {
        if other.is_null() {
            Ok(self.is_null())
        } else {
            self.equals(other)
        }
    }

    /// Equality as the left operand defines it: the language's own values are unequal to those of other types,
    /// whereas Kubernetes' fail.
    pub(crate) fn equals(&self, other: &Self) -> Result<bool> {
        Ok(match (self, other) {
            (Self::String(left), Self::String(right)) | (Self::Type(left), Self::Type(right)) => {
                **left == **right
            }
            (Self::Int(left), Self::Int(right)) => left == right,
            (Self::Null, Self::Null)
            | (Self::Optional(None), Self::Optional(None))
            | (Self::Variables, Self::Variables) => true,
            (Self::List(list), _) => list.equals(other)?,
            (Self::Map(map), _) => map.equals(other)?,
            (Self::Optional(Some(left)), Self::Optional(Some(right))) => left.equals(right)?,
            (Self::Struct(left), Self::Struct(right)) => {
                left.type_name == right.type_name
                    && left.fields.equals(&Self::Map(right.fields.clone()))?
            }
            (Self::Opaque(opaque), _) => {
                library_equals(opaque.library(), other).ok_or(Error::NO_SUCH_OVERLOAD)?
            }
            (Self::Unknown(left), Self::Unknown(right)) => left == right,
            _ => self.partial_order(other) == Some(Ordering::Equal),
        })
    }

    /// The order of `<`.
    pub(crate) fn compare(&self, other: &Self) -> Result<Ordering> {
        match (self.partial_order(other), self, other) {
            (Some(order), ..) => Ok(order),
            (None, Self::Double(left), _) if left.is_nan() => fail!("NaN values cannot be ordered"),
            (None, Self::Int(_) | Self::Uint(_) | Self::Double(_), Self::Double(_)) => {
                fail!("NaN values cannot be ordered")
            }
            _ => Err(Error::NO_SUCH_OVERLOAD),
        }
    }

    /// Whether the value's type has an order.
    pub(crate) fn is_ordered(&self) -> bool {
        use Value::{Bool, Bytes, Double, Duration, Int, String, Timestamp, Uint};
        matches!(
            self,
            Bool(_)
                | Int(_)
                | Uint(_)
                | Double(_)
                | String(_)
                | Bytes(_)
                | Duration(_)
                | Timestamp(_)
        )
    }

    /// A number of any type that has no fraction.
    pub(crate) fn as_whole_number(&self) -> Option<i128> {
        match self {
            Self::Int(value) => Some((*value).into()),
            Self::Uint(value) => Some((*value).into()),
            Self::Double(value) if value.fract() == 0.0 => Some(*value as i128),
            _ => None,
        }
    }

    fn partial_order(&self, other: &Self) -> Option<Ordering> {
        Some(match (self, other) {
            (Self::Int(left), Self::Int(right)) | (Self::Duration(left), Self::Duration(right)) => {
                left.cmp(right)
            }
            (Self::Int(_) | Self::Uint(_), Self::Int(_) | Self::Uint(_)) => {
                self.as_whole_number().cmp(&other.as_whole_number())
            }
            (Self::String(left), Self::String(right)) => (**left).cmp(&**right),
            (Self::Bool(left), Self::Bool(right)) => left.cmp(right),
            (Self::Bytes(left), Self::Bytes(right)) => left.cmp(right),
            (Self::Timestamp(left), Self::Timestamp(right)) => {
                left.unix_nanos().cmp(&right.unix_nanos())
            }
            _ => self.as_double()?.partial_cmp(&other.as_double()?)?,
        })
    }

    /// A number of any type, rounded if need be.
    pub(crate) fn as_double(&self) -> Option<f64> {
        match self {
            Self::Int(value) => Some(*value as f64),
            Self::Uint(value) => Some(*value as f64),
            Self::Double(value) => Some(*value),
            _ => None,
        }
    }
}

fn library_equals(left: &Library, right: &Value<'_>) -> Option<bool> {
    Some(match (left, right.as_library()?) {
        (Library::Ip(left), Library::Ip(right)) => left == right,
        (Library::Cidr(left), Library::Cidr(right)) => left == right,
        (Library::Url(left), Library::Url(right)) => left == right,
        (
            Library::Quantity { quantity: left, .. },
            Library::Quantity {
                quantity: right,
                computed: false,
            },
        ) => left == right,
        (Library::Semver(left), Library::Semver(right)) => left == right,
        (Library::Format(left), Library::Format(right)) => left.name == right.name,
        _ => return None,
    })
}
