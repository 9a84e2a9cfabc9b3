//! Tests of the whole crate. The rules of [`crate::FieldManager`] are tested through the API server.

mod published_cases;
