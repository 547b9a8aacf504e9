//! Serialization of other crates' types in a table, for `#[serde(with = "plain")]`.

use std::sync::Arc;

use http::{HeaderName, HeaderValue, Method, StatusCode};
use nginxcompat::Template;
use reconcile::informer::Key;
use regex::bytes::Regex;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::certificate::{Certificate, Pem};
use crate::regexes;

/// A value that has a form which serde can write.
pub(crate) trait Plain: Sized {
    type Form: Serialize + DeserializeOwned;

    fn to_form(&self) -> Self::Form;
    fn from_form(form: Self::Form) -> Option<Self>;
}

pub(crate) fn serialize<T: Plain, S: Serializer>(value: &T, out: S) -> Result<S::Ok, S::Error> {
    value.to_form().serialize(out)
}

pub(crate) fn deserialize<'de, T: Plain, D: Deserializer<'de>>(input: D) -> Result<T, D::Error> {
    let invalid = || D::Error::custom(format!("invalid {}", std::any::type_name::<T>()));
    T::from_form(Deserialize::deserialize(input)?).ok_or_else(invalid)
}

/// Serialized as its content.
pub(crate) struct Shared<T: ?Sized>(pub(crate) Arc<T>);

impl<T: Serialize> Serialize for Shared<T> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        T::serialize(&self.0, out)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Shared<T> {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        T::deserialize(input).map(|it| Self(Arc::new(it)))
    }
}

macro_rules! plain {
    ($type:ty as $form:ty, $to:expr, $from:expr) => {
        impl Plain for $type {
            type Form = $form;

            fn to_form(&self) -> $form {
                let convert: fn(&Self) -> $form = $to;
                convert(self)
            }

            fn from_form(form: $form) -> Option<Self> {
                let convert: fn($form) -> Option<Self> = $from;
                convert(form)
            }
        }
    };
}

plain!(String as String, String::clone, Some);
plain!(Method as String, Method::to_string, |it| it.parse().ok());
plain!(HeaderName as String, HeaderName::to_string, |it| it
    .parse()
    .ok());
// Every value comes from the text of an object.
plain!(
    HeaderValue as String,
    |it| String::from_utf8_lossy(it.as_bytes()).into_owned(),
    |it| it.try_into().ok()
);
plain!(StatusCode as u16, StatusCode::as_u16, |it| it
    .try_into()
    .ok());
plain!(Regex as String, Regex::to_string, |it| Some(
    regexes::build(&it)?.0
));
plain!(
    Key as (String, String),
    |it| (it.namespace.clone(), it.name.clone()),
    |(namespace, name)| Some(Key { namespace, name })
);

plain!(Template as String, |it| it.as_str().to_owned(), |it| {
    Template::parse(&it)
});
plain!(
    Certificate as Shared<Pem>,
    |it| Shared(it.pem().clone()),
    |it| Certificate::parse(it.0).ok()
);

impl<T: Serialize + DeserializeOwned> Plain for Arc<T> {
    type Form = Shared<T>;

    fn to_form(&self) -> Self::Form {
        Shared(self.clone())
    }

    fn from_form(form: Self::Form) -> Option<Self> {
        Some(form.0)
    }
}

impl<T: Plain> Plain for Option<T> {
    type Form = Option<T::Form>;

    fn to_form(&self) -> Self::Form {
        self.as_ref().map(T::to_form)
    }

    fn from_form(form: Self::Form) -> Option<Self> {
        form.map_or(Some(None), |form| T::from_form(form).map(Some))
    }
}

impl<T: Plain> Plain for Vec<T> {
    type Form = Vec<T::Form>;

    fn to_form(&self) -> Self::Form {
        self.iter().map(T::to_form).collect()
    }

    fn from_form(form: Self::Form) -> Option<Self> {
        form.into_iter().map(T::from_form).collect()
    }
}

impl<T: Plain> Plain for Box<[T]> {
    type Form = Vec<T::Form>;

    fn to_form(&self) -> Self::Form {
        self.iter().map(T::to_form).collect()
    }

    fn from_form(form: Self::Form) -> Option<Self> {
        Vec::from_form(form).map(Into::into)
    }
}

impl<A: Plain, B: Plain> Plain for (A, B) {
    type Form = (A::Form, B::Form);

    fn to_form(&self) -> Self::Form {
        (self.0.to_form(), self.1.to_form())
    }

    fn from_form((a, b): Self::Form) -> Option<Self> {
        A::from_form(a).zip(B::from_form(b))
    }
}
