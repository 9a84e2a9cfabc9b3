//! Admission webhooks and policies: what matches a request, and what it decides.
