//! The differential test of the API server.
