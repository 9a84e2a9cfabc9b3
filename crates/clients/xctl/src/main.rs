//! `xctl` as a program of its own, for Linux, macOS and Windows. It has no master, no agent and no system pod.

use std::process::ExitCode;
use std::{env, panic, thread};

/// The stack that Linux and macOS give the main thread. Windows gives it as little as 1 MiB.
const STACK_BYTES: usize = 8 << 20;

fn main() -> ExitCode {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    xebec_host::nss::use_builtin_services();
    let run = || xebec_ctl::main(env::args_os());
    if cfg!(windows)
        && let Ok(thread) = thread::Builder::new().stack_size(STACK_BYTES).spawn(run)
    {
        return thread.join().unwrap_or_else(|cause| panic::resume_unwind(cause));
    }
    run()
}
