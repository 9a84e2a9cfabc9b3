//! The bridge from async tasks to blocking I/O.

use crate::RuntimeError;

/// Runs blocking I/O outside of the async tasks.
pub(crate) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, RuntimeError> + Send + 'static,
) -> Result<T, RuntimeError> {
    tokio::task::spawn_blocking(work)
        .await
        .unwrap_or_else(|error| Err(RuntimeError::io("a blocking task", std::io::Error::other(error))))
}
