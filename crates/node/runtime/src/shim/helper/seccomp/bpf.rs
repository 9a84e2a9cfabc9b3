//! Builds a classic BPF program from a verdict for each system call, and loads it.
#![allow(unsafe_code, reason = "loading a filter has no wrapper in our dependencies")]

use std::collections::BTreeMap;
use std::io;

use libc::{BPF_ABS, BPF_JA, BPF_JEQ, BPF_JGT, BPF_JMP, BPF_JSET, BPF_LD, BPF_RET, BPF_W, sock_filter};

/// Offsets in the kernel's `struct seccomp_data`. Only the lower half of the argument counts, since the
/// kernel ignores the upper one in the calls that have a condition.
const CALL_NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
const FIRST_ARGUMENT: u32 = 16;

/// What happens to a system call. Conditions refer to its first argument, and fail with EPERM.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CallVerdict {
    Allow,
    /// Fails with this error number.
    Fail(i32),
    AllowWithoutFlags(u32),
    AllowOnly(&'static [u32]),
    AllowExcept(&'static [u32]),
}

/// Compiles the verdicts of each architecture, by call number. All other calls fail with ENOSYS.
pub(super) fn compile(architectures: &[(u32, BTreeMap<u32, CallVerdict>)]) -> Vec<sock_filter> {
    let mut program = vec![read(ARCHITECTURE)];
    for (architecture, verdicts) in architectures {
        let section = compile_architecture(verdicts);
        // Only an unconditional jump can pass more than 255 instructions.
        program.extend([jump(BPF_JEQ, *architecture, 1), jump(BPF_JA, section.len() as u32, 0)]);
        program.extend(section);
    }
    program.push(fail(libc::ENOSYS));
    program
}

/// One comparison for each run of numbers with the same verdict.
fn compile_architecture(verdicts: &BTreeMap<u32, CallVerdict>) -> Vec<sock_filter> {
    let mut section = vec![read(CALL_NUMBER)];
    let mut next = 0;
    let mut decide_up_to = |last, verdict| {
        let block = compile_verdict(verdict);
        section.push(jump(BPF_JGT, last, block.len()));
        section.extend(block);
    };
    for (&number, &verdict) in verdicts {
        if number > next {
            decide_up_to(number - 1, CallVerdict::Fail(libc::ENOSYS));
        }
        next = number + 1;
        if verdicts.get(&next) != Some(&verdict) {
            decide_up_to(number, verdict);
        }
    }
    section.push(fail(libc::ENOSYS));
    section
}

/// Every path through the result returns.
fn compile_verdict(verdict: CallVerdict) -> Vec<sock_filter> {
    let allow = statement(BPF_RET, libc::SECCOMP_RET_ALLOW);
    let deny = fail(libc::EPERM);
    let choose = |test, values: &[u32], on_match, otherwise| {
        let tests = values.iter().enumerate().map(|(index, value)| jump(test, *value, values.len() - index));
        [read(FIRST_ARGUMENT)].into_iter().chain(tests).chain([otherwise, on_match]).collect()
    };
    match verdict {
        CallVerdict::Allow => vec![allow],
        CallVerdict::Fail(errno) => vec![fail(errno)],
        CallVerdict::AllowWithoutFlags(flags) => choose(BPF_JSET, &[flags], deny, allow),
        CallVerdict::AllowOnly(values) => choose(BPF_JEQ, values, allow, deny),
        CallVerdict::AllowExcept(values) => choose(BPF_JEQ, values, deny, allow),
    }
}

fn statement(code: u32, value: u32) -> sock_filter {
    sock_filter { code: code as u16, jt: 0, jf: 0, k: value }
}

fn read(offset: u32) -> sock_filter {
    statement(BPF_LD | BPF_W | BPF_ABS, offset)
}

fn fail(errno: i32) -> sock_filter {
    statement(BPF_RET, libc::SECCOMP_RET_ERRNO | errno as u32)
}

fn jump(test: u32, value: u32, skip_if_true: usize) -> sock_filter {
    let jt = u8::try_from(skip_if_true).expect("the block of a verdict is short");
    sock_filter { jt, ..statement(BPF_JMP | test, value) }
}

/// Applies a program to the calling thread.
pub(super) fn load(program: &[sock_filter]) -> io::Result<()> {
    let header = libc::sock_fprog { len: program.len() as u16, filter: program.as_ptr().cast_mut() };
    // SAFETY: the kernel only reads the program, which outlives the call.
    let result =
        unsafe { libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, 0, &raw const header) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
