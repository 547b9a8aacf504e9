//! The Common Expression Language (CEL) as Kubernetes configures it.
