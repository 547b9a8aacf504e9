//! The range of user and group IDs, which is that of the Kubernetes API.
//!
//! The kernel's is wider, but `setresuid` and `chown` take 4294967295 as "leave unchanged", which would leave a
//! container's process root.

const MAX: u32 = i32::MAX.cast_unsigned();

/// The type of an ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    User,
    Group,
}

/// A number that is not a valid ID.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum OutOfRange {
    #[error("invalid UID {0}: must be between 0 and {MAX}")]
    User(String),
    #[error("invalid GID {0}: must be between 0 and {MAX}")]
    Group(String),
}

impl Kind {
    /// Checks the range of a number.
    pub(crate) fn check(self, number: i64) -> Result<u32, OutOfRange> {
        let id = u32::try_from(number).ok().filter(|id| *id <= MAX);
        id.ok_or_else(|| self.out_of_range(number.to_string()))
    }

    /// Parses a decimal ID; `None` for a name. A number out of range is an error and never a name, since an image
    /// could give that name to root.
    pub(crate) fn parse(self, text: &str) -> Option<Result<u32, OutOfRange>> {
        let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
        let is_number = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        is_number.then(|| match text.parse() {
            Ok(number) => self.check(number),
            Err(_) => Err(self.out_of_range(text.to_owned())),
        })
    }

    fn out_of_range(self, text: String) -> OutOfRange {
        match self {
            Self::User => OutOfRange::User(text),
            Self::Group => OutOfRange::Group(text),
        }
    }
}

/// Checks the numbers in `user` or `user:group`.
pub(crate) fn check_user(name: &str) -> Result<(), OutOfRange> {
    let (user, group) = name.split_once(':').unwrap_or((name, ""));
    Kind::User.parse(user).transpose()?;
    Kind::Group.parse(group).transpose().map(drop)
}
