//! The exit status of a remote command, as encoded on the error stream: a JSON `Status` from protocol `v4` on.

use serde::{Deserialize, Serialize};

/// How a command has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    /// The command exited with this code.
    Exited(i32),
    /// The command could not be run, or its exit status is unknown.
    Failed(String),
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Status {
    status: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    message: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    reason: String,
    #[serde(skip_serializing_if = "Details::is_empty")]
    details: Details,
    #[serde(skip_serializing_if = "is_zero")]
    code: i32,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Details {
    causes: Vec<Cause>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Cause {
    reason: String,
    message: String,
}

impl Details {
    fn is_empty(&self) -> bool {
        self.causes.is_empty()
    }
}

fn is_zero(code: &i32) -> bool {
    *code == 0
}

const EXITED: &str = "NonZeroExitCode";
const CODE: &str = "ExitCode";

impl End {
    fn message(&self) -> String {
        match self {
            Self::Exited(0) => String::new(),
            Self::Exited(code) => {
                format!("command terminated with non-zero exit code: exit status {code}")
            }
            Self::Failed(error) => format!("Internal error occurred: {error}"),
        }
    }

    /// Decodes the error stream of `v4`, which also reports success.
    pub(crate) fn read(bytes: &[u8]) -> Self {
        if bytes.is_empty() {
            return Self::Failed(
                "the connection ended before the command's exit status".to_owned(),
            );
        }
        let Ok(status) = serde_json::from_slice::<Status>(bytes) else {
            let text = String::from_utf8_lossy(bytes);
            return Self::Failed(format!("error stream protocol error: {text:?}"));
        };
        if status.status == "Success" {
            return Self::Exited(0);
        }
        let mut causes = status.details.causes.iter();
        let code = causes.find(|cause| status.reason == EXITED && cause.reason == CODE);
        match code.and_then(|code| code.message.parse().ok()) {
            Some(code) => Self::Exited(code),
            None => {
                let prefix = "Internal error occurred: ";
                let text = status.message.strip_prefix(prefix);
                Self::Failed(text.unwrap_or(&status.message).to_owned())
            }
        }
    }

    /// Encodes the status for the error stream.
    pub(crate) fn write(&self, is_json: bool) -> Vec<u8> {
        let message = self.message();
        if !is_json {
            return message.into();
        }
        let mut status = Status {
            status: "Failure".to_owned(),
            message,
            ..Status::default()
        };
        match self {
            Self::Exited(0) => status.status = "Success".to_owned(),
            Self::Exited(code) => {
                status.reason = EXITED.to_owned();
                status.details.causes = vec![Cause {
                    reason: CODE.to_owned(),
                    message: code.to_string(),
                }];
            }
            Self::Failed(_) => {
                status.reason = "InternalError".to_owned();
                status.code = 500;
            }
        }
        serde_json::to_vec(&status).expect("texts and numbers are JSON")
    }
}
