//! Static types.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

pub(crate) const IP: &str = "net.IP";
pub(crate) const CIDR: &str = "net.CIDR";
pub(crate) const URL: &str = "kubernetes.URL";
pub(crate) const QUANTITY: &str = "kubernetes.Quantity";
pub(crate) const SEMVER: &str = "kubernetes.Semver";
pub(crate) const FORMAT: &str = "kubernetes.NamedFormat";
pub(crate) const AUTHORIZER: &str = "kubernetes.authorization.Authorizer";
pub(crate) const PATH_CHECK: &str = "kubernetes.authorization.PathCheck";
pub(crate) const GROUP_CHECK: &str = "kubernetes.authorization.GroupCheck";
pub(crate) const RESOURCE_CHECK: &str = "kubernetes.authorization.ResourceCheck";
pub(crate) const DECISION: &str = "kubernetes.authorization.Decision";
pub(crate) const JSON_PATCH: &str = "JSONPatch";
/// The only enum constant.
pub(crate) const NULL_VALUE: &str = "google.protobuf.NullValue.NULL_VALUE";
pub(crate) const DURATION: &str = "google.protobuf.Duration";
pub(crate) const TIMESTAMP: &str = "google.protobuf.Timestamp";

/// The type of an expression or variable.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Type {
    /// Known only at run time.
    Dyn,
    /// `google.protobuf.Any`, which behaves like `dyn`.
    Any,
    /// The type of `null`.
    Null,
    /// `bool`.
    Bool,
    /// `int`.
    Int,
    /// `uint`.
    Uint,
    /// `double`.
    Double,
    /// `string`.
    String,
    /// `bytes`.
    Bytes,
    /// `google.protobuf.Duration`.
    Duration,
    /// `google.protobuf.Timestamp`.
    Timestamp,
    /// A list with this element type.
    List(Arc<Type>),
    /// A map with these key and value types.
    Map(Arc<Type>, Arc<Type>),
    /// An object with named fields.
    Object(Arc<ObjectType>),
    /// A value that may be absent.
    Optional(Arc<Type>),
    /// The type of a type.
    Meta(Option<Arc<Type>>),
    /// A scalar that may be `null`, such as `google.protobuf.Int64Value`.
    Wrapper(Arc<Type>),
    /// A type of one of Kubernetes' libraries, by name.
    Library(&'static str),
    /// A type variable. Occurs only during type checking.
    Variable(usize),
    /// The type of an expression that has an error. Occurs only during type checking.
    Error,
}

/// The name and fields of an object type. Object types are equal if their names are.
#[derive(Debug)]
pub struct ObjectType {
    name: String,
    fields: BTreeMap<String, Type>,
    /// The type of all fields that are not listed.
    other_fields: Option<Type>,
}

impl Type {
    /// `list(element)`.
    #[must_use]
    pub fn list(element: Self) -> Self {
        Self::List(element.into())
    }

    /// `map(key, value)`.
    #[must_use]
    pub fn map(key: Self, value: Self) -> Self {
        Self::Map(key.into(), value.into())
    }

    /// `optional_type(inner)`.
    #[must_use]
    pub fn optional(inner: Self) -> Self {
        Self::Optional(inner.into())
    }

    /// An object type. Field names are [escaped](crate::escape) already.
    pub fn object<N: Into<String>>(
        name: &str,
        fields: impl IntoIterator<Item = (N, Self)>,
    ) -> Self {
        Self::Object(ObjectType::new(name, fields, None))
    }

    /// The type of the variable `authorizer`.
    #[must_use]
    pub fn authorizer() -> Self {
        Self::Library(AUTHORIZER)
    }

    /// The type of the variable `authorizer.requestResource`.
    #[must_use]
    pub fn resource_check() -> Self {
        Self::Library(RESOURCE_CHECK)
    }

    /// `kubernetes.Quantity`.
    #[must_use]
    pub fn quantity() -> Self {
        Self::Library(QUANTITY)
    }

    /// `JSONPatch`, one operation of a JSON patch.
    #[must_use]
    pub fn json_patch() -> Self {
        let fields = [
            ("op", Self::String),
            ("path", Self::String),
            ("from", Self::String),
            ("value", Self::Dyn),
        ];
        // Kubernetes reports other fields as having a nameless type, not as undefined.
        Self::Object(ObjectType::new(JSON_PATCH, fields, Some(Self::Library(""))))
    }

    /// `Object`, the root of an apply configuration.
    #[must_use]
    pub fn dynamic_object() -> Self {
        Self::open_object("Object")
    }

    /// An object type in which every field exists and is `dyn`.
    pub(crate) fn open_object(name: &str) -> Self {
        Self::Object(ObjectType::new::<String>(name, [], Some(Self::Dyn)))
    }

    pub(crate) fn meta(of: Self) -> Self {
        Self::Meta(Some(of.into()))
    }

    /// The name without parameters, as values report it at run time.
    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Dyn => "dyn",
            Self::Any => "google.protobuf.Any",
            Self::Null => "null_type",
            Self::Bool => "bool",
            Self::Int => "int",
            Self::Uint => "uint",
            Self::Double => "double",
            Self::String => "string",
            Self::Bytes => "bytes",
            Self::Duration => DURATION,
            Self::Timestamp => TIMESTAMP,
            Self::List(_) => "list",
            Self::Map(..) => "map",
            Self::Object(object) => &object.name,
            Self::Optional(_) => "optional_type",
            Self::Meta(_) => "type",
            Self::Wrapper(inner) => inner.name(),
            Self::Library(name) => name,
            Self::Variable(_) => "_var",
            Self::Error => "!error!",
        }
    }

    pub(crate) fn parameters(&self) -> impl Iterator<Item = &Self> {
        let (first, second) = match self {
            Self::List(only) | Self::Optional(only) | Self::Meta(Some(only)) => {
                (Some(&**only), None)
            }
            Self::Map(key, value) => (Some(&**key), Some(&**value)),
            _ => (None, None),
        };
        first.into_iter().chain(second)
    }

    /// A copy with the parameters replaced for which `replace` returns a type; `None` if it returns none.
    pub(crate) fn replace_parameters(
        &self,
        mut replace: impl FnMut(&Self) -> Option<Self>,
    ) -> Option<Self> {
        match self {
            Self::List(element) => replace(element).map(Self::list),
            Self::Optional(inner) => replace(inner).map(Self::optional),
            Self::Meta(Some(of)) => replace(of).map(Self::meta),
            Self::Map(key, value) => match (replace(key), replace(value)) {
                (None, None) => None,
                (new_key, new_value) => Some(Self::Map(
                    new_key.map_or_else(|| key.clone(), Arc::new),
                    new_value.map_or_else(|| value.clone(), Arc::new),
                )),
            },
            _ => None,
        }
    }

    pub(crate) fn is_dyn(&self) -> bool {
        matches!(self, Self::Dyn | Self::Any)
    }

    /// Whether the types are equal but for their parameters.
    pub(crate) fn same_constructor(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Variable(left), Self::Variable(right)) => left == right,
            _ => self.name() == other.name(),
        }
    }

    /// Equality that does not distinguish a wrapper from its scalar.
    pub(crate) fn same(&self, other: &Self) -> bool {
        self.same_constructor(other)
            && self.parameters().count() == other.parameters().count()
            && self
                .parameters()
                .zip(other.parameters())
                .all(|(left, right)| left.same(right))
    }

    /// The spelling in type errors, which abbreviates the well-known types.
    pub(crate) fn short(&self) -> String {
        self.spell(&|ty| match ty {
            Self::Any => "any",
            Self::Null => "null",
            Self::Duration => "duration",
            Self::Timestamp => "timestamp",
            _ => ty.name(),
        })
    }

    fn spell(&self, name: &dyn Fn(&Self) -> &str) -> String {
        let parameters: Vec<String> = self.parameters().map(|ty| ty.spell(name)).collect();
        match self {
            Self::Variable(index) => format!("_var{index}"),
            Self::Wrapper(inner) => format!("wrapper({})", inner.name()),
            _ if parameters.is_empty() => name(self).to_owned(),
            _ => format!("{}({})", name(self), parameters.join(", ")),
        }
    }
}

impl fmt::Display for Type {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.spell(&Self::name))
    }
}

impl ObjectType {
    fn new<N: Into<String>>(
        name: &str,
        fields: impl IntoIterator<Item = (N, Type)>,
        other_fields: Option<Type>,
    ) -> Arc<Self> {
        Arc::new(Self {
            name: name.to_owned(),
            fields: fields
                .into_iter()
                .map(|(name, ty)| (name.into(), ty))
                .collect(),
            other_fields,
        })
    }

    /// The type's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The type of a field. A field whose name is a reserved word is found with or without its escape.
    #[must_use]
    pub fn field(&self, name: &str) -> Option<&Type> {
        let escaped = || is_reserved(name).then(|| self.fields.get(&format!("__{name}__")))?;
        self.fields
            .get(name)
            .or_else(escaped)
            .or(self.other_fields.as_ref())
    }
}

impl PartialEq for ObjectType {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

/// Whether the word cannot name a variable.
pub(crate) fn is_reserved(word: &str) -> bool {
    matches!(
        word,
        "as" | "break"
            | "const"
            | "continue"
            | "else"
            | "false"
            | "for"
            | "function"
            | "if"
            | "import"
            | "in"
            | "let"
            | "loop"
            | "namespace"
            | "null"
            | "package"
            | "return"
            | "true"
            | "var"
            | "void"
            | "while"
    )
}
