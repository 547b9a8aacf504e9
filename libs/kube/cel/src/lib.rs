//! The Common Expression Language (CEL) as Kubernetes 1.37 configures it: type checker, cost model and libraries.
//!
//! ```text
//! source --syntax--> Expr --check--> typed Expr --plan--> Node --eval--> Value, actual cost
//!                                        '--estimate--> static cost
//! ```
//!
//! Error messages, estimated costs and actual costs equal those of cel-go in kube-apiserver, because they decide which
//! CRDs and objects are accepted. No other Rust implementation has the type checker, the cost model and Kubernetes'
//! libraries.
//!
//! ```
//! let schema = cel::Schema::new(&serde_json::json!({"type": "array", "items": {"type": "integer"}}), false);
//! let env = cel::Env::new().variable("self", schema.cel_type("Ports").unwrap());
//! let program = env.compile("self.all(port, port < 1024)").unwrap();
//!
//! let ports = serde_json::json!([80, 443]);
//! let mut activation = cel::Activation::new();
//! activation.bind("self", schema.value(&ports));
//! let evaluation = program.eval(&activation, cel::PER_CALL_LIMIT);
//! assert_eq!(evaluation.result.unwrap().as_bool(), Some(true));
//! ```

// The modules by layer, from the top. None imports from a layer above its own.

// Environments, which compile expressions.
mod device;
mod env;

// Evaluation.
mod activation;
mod eval;
mod program;

// Compilation.
mod check;
mod estimate;
mod issues;
mod plan;
mod syntax;

// The functions and operators.
mod library;

// Values and their types.
mod formats;
mod schema;
mod types;
mod value;

// Foundations.
mod access;
mod error;

pub use access::{AccessCheck, Authorizer, Decision};
pub use activation::Activation;
pub use device::{Device, DeviceAttribute, DeviceSelector};
pub use env::Env;
pub use error::{CompileError, Error};
pub use eval::PER_CALL_LIMIT;
pub use formats::time::Timestamp;
pub use program::Program;
pub use schema::Schema;
pub use types::Type;
pub use value::{List, Map, Text, Value};
