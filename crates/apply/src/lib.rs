//! Server-side apply: field sets, merges and conflicts.
