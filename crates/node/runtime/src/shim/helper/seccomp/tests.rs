//! The default filter in the kernel, on a thread of its own.
#![allow(unsafe_code, reason = "system calls by their numbers")]

use libc::{EINVAL, ENOSYS, EPERM};
use nix::errno::Errno;

use super::*;

/// The error number of each call with its first argument, or 0 if it succeeds.
fn errors<const N: usize>(capabilities: &[&str], calls: [(i64, i64); N]) -> [i32; N] {
    let filter =
        default_seccomp_filter(&capabilities.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>());
    let filtered = std::thread::spawn(move || {
        nix::sys::prctl::set_no_new_privs().expect("any thread may");
        filter.load().expect("the kernel accepts the program");
        // SAFETY: the calls either only read a value, or have invalid arguments.
        let call = |(number, argument): (i64, i64)| unsafe {
            libc::syscall(number, argument, -1_i64, -1_i64, -1_i64, -1_i64)
        };
        calls.map(|it| if call(it) < 0 { Errno::last_raw() } else { 0 })
    });
    filtered.join().expect("the thread ends")
}

#[test]
fn only_listed_calls_pass() {
    let calls = [libc::SYS_getpid, libc::SYS_keyctl, libc::SYS_io_uring_setup, libc::SYS_swapoff];
    assert_eq!(errors(&[], calls.map(|number| (number, -1))), [0, EPERM, EPERM, EPERM]);
    let x32_getpid = 0x4000_0000 + libc::SYS_getpid;
    let unknown = [libc::SYS_clone3, i64::from(NEWEST_CALL) + 1, x32_getpid];
    assert_eq!(errors(&[], unknown.map(|number| (number, -1))), [ENOSYS; 3]);
}

#[test]
fn arguments_decide_some_calls() {
    let sockets =
        [libc::AF_UNIX, libc::AF_ALG, libc::AF_VSOCK].map(|family| (libc::SYS_socket, family.into()));
    assert_eq!(errors(&[], sockets), [EINVAL, EPERM, EPERM]);
    let personalities =
        [u32::MAX.into(), libc::ADDR_NO_RANDOMIZE.into()].map(|it| (libc::SYS_personality, it));
    assert_eq!(errors(&[], personalities), [0, EPERM]);
}

#[test]
fn capabilities_add_calls() {
    // The kernel rejects each of these: a thread must share its signal handlers.
    let clone = |flags: i32| (libc::SYS_clone, i64::from(flags | libc::CLONE_THREAD));
    let calls = [clone(0), clone(libc::CLONE_NEWUSER), (libc::SYS_unshare, -1)];
    assert_eq!(errors(&[], calls), [EINVAL, EPERM, EPERM]);
    assert_eq!(errors(&["CAP_SYS_ADMIN"], calls), [EINVAL; 3]);
}

#[test]
fn calls_of_32_bit_programs_have_their_own_numbers() {
    let verdicts = verdicts(&X86_ABIS[1], &[]);
    let mount = 21;
    let socketcall = 102;
    let connect = 362;
    let shmat = 397;
    assert_eq!(verdicts[&mount], CallVerdict::Fail(EPERM));
    assert_eq!([socketcall, connect, shmat].map(|number| verdicts[&number]), [CallVerdict::Allow; 3]);
}

#[test]
fn calls_on_arm_have_their_own_numbers() {
    let socket = CallVerdict::AllowExcept(DENIED_SOCKET_FAMILIES);
    // `mount`, `socket`, and `openat` or `set_tls`, from the kernel's tables.
    for (abi, numbers) in ARM_ABIS.iter().zip([[40, 198, 56], [21, 281, 0xf_0005]]) {
        let verdicts = verdicts(abi, &[]);
        assert_eq!(
            numbers.map(|number| verdicts[&number]),
            [CallVerdict::Fail(EPERM), socket, CallVerdict::Allow]
        );
    }
}
