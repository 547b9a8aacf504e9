//! OpenTelemetry span of one gRPC call.

use opentelemetry::KeyValue;
use opentelemetry::trace::{Span as _, Status};
use opentelemetry_sdk::trace::Span;
use tonic::Code;

/// A call's span, which ends when dropped.
pub struct Call(Span);

impl Call {
    pub(super) fn new(span: Span) -> Self {
        Self(span)
    }

    /// Records the status code. By OpenTelemetry's conventions, only server errors mark the span as failed.
    pub fn ended(&mut self, code: i32) {
        let attribute = KeyValue::new("rpc.grpc.status_code", i64::from(code));
        self.0.set_attribute(attribute);
        let is_failure = matches!(
            Code::from_i32(code),
            Code::Unknown
                | Code::DeadlineExceeded
                | Code::Unimplemented
                | Code::Internal
                | Code::Unavailable
                | Code::DataLoss
        );
        if is_failure {
            self.0.set_status(Status::error(""));
        }
    }
}
