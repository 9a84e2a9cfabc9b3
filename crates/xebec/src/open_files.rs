//! The limit on open files. It is usually 1024, and a server needs a file for every connection.

use nix::sys::resource::{Resource, getrlimit, setrlimit};

/// Raises the limit to its maximum. Do not call it in a process that starts containers, which would inherit it.
pub(crate) fn raise_limit() {
    let limits = getrlimit(Resource::RLIMIT_NOFILE);
    if let Err(error) = limits.and_then(|(_, hard)| setrlimit(Resource::RLIMIT_NOFILE, hard, hard)) {
        tracing::warn!(%error, "cannot raise the limit on open files");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_is_raised_to_the_maximum() {
        let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE).expect("limits");
        setrlimit(Resource::RLIMIT_NOFILE, hard - 1, hard).expect("the soft limit can be lowered");
        raise_limit();
        assert_eq!(getrlimit(Resource::RLIMIT_NOFILE), Ok((hard, hard)));
    }
}
