//! Real containers from busybox, in a network namespace of their own. The runtime starts its own
//! executable, so this binary is also the shim (`shim …`), an agent that a test kills (`agent …`)
//! and the program of the system image (`greet`). It has its own `main`, since a shim must start
//! without threads.

#![allow(clippy::disallowed_methods, reason = "tests may use string paths")]
#![allow(clippy::print_stderr, reason = "`greet` and the timing tests print to stderr")]

mod cases;
mod service_cgroup;
mod test_node;

use libtest_mimic::Arguments;
use nix::sched::{CloneFlags, unshare};
use xebec_tests::skips::root_or_skip;

fn main() {
    let mut args = std::env::args_os();
    args.next();
    let words: Vec<String> = std::env::args().skip(1).collect();
    match words.first().map(String::as_str) {
        Some("shim") => std::process::exit(xebec_runtime::shim_main(args.skip(1), || ())),
        Some("agent") => return test_node::block_on(cases::agent(words[1].clone().into())),
        Some("greet") => return eprintln!("hello from {}", std::env::args().next().unwrap_or_default()),
        _ => {}
    }
    // The tests share a network namespace, so they run one at a time.
    let arguments = Arguments { test_threads: Some(1), ..Arguments::from_args() };
    if !arguments.list {
        if !root_or_skip("containers") {
            return;
        }
        enter_network_namespace();
    }
    libtest_mimic::run(&arguments, cases::all()).exit();
}

/// Moves this thread into a new network namespace that has only the node's address.
fn enter_network_namespace() {
    unshare(CloneFlags::CLONE_NEWNET).expect("network namespace is created");
    test_node::ip("link set lo up");
    test_node::ip("address add 10.88.0.1/32 dev lo");
}
