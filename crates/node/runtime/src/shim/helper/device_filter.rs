//! Restricts the device access of a cgroup on cgroup v2. It has no device controller: instead, the
//! kernel runs a BPF program of the type `BPF_PROG_TYPE_CGROUP_DEVICE` for each access.
//!
//! libcontainer supports this only through libbpf, a C library that requires libelf and zlib. This
//! module needs just two system calls.
#![allow(unsafe_code, reason = "bpf has no wrapper in our dependencies")]

use std::ffi::CStr;
use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::path::Path;

use nix::sys::resource::{Resource, getrlimit, setrlimit};

use super::devices::{DeviceKind, DeviceRule};

const PROGRAM_LOAD: i32 = 5;
const PROGRAM_ATTACH: i32 = 8;
const TYPE_CGROUP_DEVICE: u32 = 15;
const ATTACH_CGROUP_DEVICE: u32 = 6;
/// Allows other programs on parent and child cgroups, such as those of systemd.
const ATTACH_BESIDE_OTHERS: u32 = 2;
/// The license only matters for some kernel helpers, and the program calls none.
const LICENSE: &CStr = c"MIT";
/// Kernels before 5.11 count BPF programs as locked memory, whose default limit is low.
const LOCKED_BYTES: u64 = 128 << 20;

/// Attaches a program with these rules to a cgroup. It applies to all processes in it and below.
pub(super) fn restrict(cgroup: &Path, rules: &[DeviceRule]) -> io::Result<()> {
    let program = compile(rules);
    let loaded = match load(&program) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            with_locked_memory(|| load(&program))
        }
        loaded => loaded,
    }?;
    let cgroup = File::open(cgroup)?;
    let attributes = AttachAttributes {
        target: cgroup.as_raw_fd() as u32,
        program: loaded.as_raw_fd() as u32,
        kind: ATTACH_CGROUP_DEVICE,
        flags: ATTACH_BESIDE_OTHERS,
    };
    // SAFETY: the struct matches the command, and both descriptors are open.
    unsafe { bpf(PROGRAM_ATTACH, &attributes) }.map(|_| ())
}

fn load(program: &[BpfInstruction]) -> io::Result<OwnedFd> {
    let attributes = LoadAttributes {
        kind: TYPE_CGROUP_DEVICE,
        count: program.len() as u32,
        instructions: program.as_ptr() as u64,
        license: LICENSE.as_ptr() as u64,
        ..LoadAttributes::default()
    };
    // SAFETY: the struct matches the command, and what it points to outlives the call.
    let fd = unsafe { bpf(PROGRAM_LOAD, &attributes) }?;
    // SAFETY: the kernel has just created this descriptor, and nothing else owns it.
    Ok(unsafe { OwnedFd::from_raw_fd(fd) })
}

/// Restores the limit afterwards, since containers inherit it.
fn with_locked_memory<T>(work: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_MEMLOCK)?;
    setrlimit(Resource::RLIMIT_MEMLOCK, soft.max(LOCKED_BYTES), hard.max(LOCKED_BYTES))?;
    let result = work();
    setrlimit(Resource::RLIMIT_MEMLOCK, soft, hard)?;
    result
}

/// The fields of the kernel's `union bpf_attr` for loading a program.
#[repr(C)]
#[derive(Default)]
struct LoadAttributes {
    kind: u32,
    count: u32,
    instructions: u64,
    license: u64,
    log_level: u32,
    log_bytes: u32,
    log: u64,
    kernel_version: u32,
    flags: u32,
}

/// The fields for attaching a program.
#[repr(C)]
struct AttachAttributes {
    target: u32,
    program: u32,
    kind: u32,
    flags: u32,
}

/// # Safety
/// `attributes` is what the command takes, and what it points to outlives the call.
unsafe fn bpf<T>(command: i32, attributes: &T) -> io::Result<i32> {
    // SAFETY: as above; the size is the struct's.
    let result = unsafe { libc::syscall(libc::SYS_bpf, command, attributes, size_of::<T>()) };
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result as i32) }
}

/// A BPF instruction in the kernel's format.
#[repr(C)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct BpfInstruction {
    operation: u8,
    /// The destination in the lower four bits, the source in the upper ones.
    registers: u8,
    offset: i16,
    value: i32,
}

const LOAD_WORD: u8 = 0x61;
const SET: u8 = 0xb7;
const COPY: u8 = 0xbf;
const AND: u8 = 0x57;
const SHIFT_RIGHT: u8 = 0x77;
const JUMP_IF_EQUAL: u8 = 0x15;
const JUMP_UNLESS_EQUAL: u8 = 0x55;
const JUMP_UNLESS_SAME: u8 = 0x5d;
const EXIT: u8 = 0x95;

/// The register with the result: 1 allows the access.
const VERDICT: u8 = 0;
/// The register with the context at the start, used as a scratch register later.
const CONTEXT: u8 = 1;
const KIND: u8 = 2;
const ACCESS: u8 = 3;
const MAJOR: u8 = 4;
const MINOR: u8 = 5;

/// Compiles the rules to a program. They are checked from last to first, and the first match
/// decides. Without a match, access is denied.
fn compile(rules: &[DeviceRule]) -> Vec<BpfInstruction> {
    let plain = |operation, target, value| BpfInstruction { operation, registers: target, offset: 0, value };
    let read = |target, offset| BpfInstruction {
        operation: LOAD_WORD,
        registers: target | CONTEXT << 4,
        offset,
        value: 0,
    };
    // The kernel's `struct bpf_cgroup_dev_ctx`: one word with the access in the upper and the
    // device type in the lower half, then major and minor number.
    let mut program = vec![
        read(KIND, 0),
        plain(AND, KIND, 0xffff),
        read(ACCESS, 0),
        plain(SHIFT_RIGHT, ACCESS, 16),
        read(MAJOR, 4),
        read(MINOR, 8),
    ];
    let mut default_allow = false;
    for rule in rules.iter().rev() {
        if rule.kind == DeviceKind::All {
            default_allow = rule.allow;
            break;
        }
        program.extend(compile_rule(rule));
    }
    program.extend([plain(SET, VERDICT, default_allow.into()), plain(EXIT, 0, 0)]);
    program
}

/// Compiles a rule: returns its result if it matches, and otherwise continues with the next rule.
fn compile_rule(rule: &DeviceRule) -> Vec<BpfInstruction> {
    let plain = |operation, target, value| BpfInstruction { operation, registers: target, offset: 0, value };
    let with =
        |operation, source| BpfInstruction { registers: CONTEXT | source << 4, ..plain(operation, 0, 0) };
    let kind = if rule.kind == DeviceKind::Block { 1 } else { 2 };
    let letters = [('m', 1), ('r', 2), ('w', 4)];
    let access: i32 =
        letters.iter().filter(|(letter, _)| rule.access.contains(*letter)).map(|(_, bit)| bit).sum();
    let mut block = vec![
        plain(JUMP_UNLESS_EQUAL, KIND, kind),
        with(COPY, ACCESS),
        plain(AND, CONTEXT, access),
        // An allow rule must include every requested access. A deny rule matches if it includes
        // any.
        if rule.allow { with(JUMP_UNLESS_SAME, ACCESS) } else { plain(JUMP_IF_EQUAL, CONTEXT, 0) },
    ];
    for (register, number) in [(MAJOR, rule.major), (MINOR, rule.minor)] {
        block.extend(number.map(|number| plain(JUMP_UNLESS_EQUAL, register, number)));
    }
    block.extend([plain(SET, VERDICT, rule.allow.into()), plain(EXIT, 0, 0)]);
    let end = block.len() as i16;
    for (position, instruction) in (1..).zip(&mut block) {
        if matches!(instruction.operation, JUMP_IF_EQUAL | JUMP_UNLESS_EQUAL | JUMP_UNLESS_SAME) {
            instruction.offset = end - position;
        }
    }
    block
}

#[cfg(test)]
mod tests {
    use super::super::devices::rules;
    use super::*;

    const MKNOD: u64 = 1;
    const READ: u64 = 2;
    const WRITE: u64 = 4;

    /// Interprets a program as the kernel would.
    fn allows(program: &[BpfInstruction], kind: char, (major, minor): (u64, u64), access: u64) -> bool {
        let context = [access << 16 | if kind == 'b' { 1 } else { 2 }, major, minor];
        let mut registers = [0u64; 6];
        let mut position = 0;
        loop {
            let BpfInstruction { operation, registers: pair, offset, value } = program[position];
            let target = usize::from(pair & 15);
            let source = usize::from(pair >> 4);
            let current = registers[target];
            let value = value as u64;
            position += 1;
            let jumps = match operation {
                JUMP_IF_EQUAL => current == value,
                JUMP_UNLESS_EQUAL => current != value,
                JUMP_UNLESS_SAME => current != registers[source],
                EXIT => return registers[usize::from(VERDICT)] == 1,
                _ => false,
            };
            match operation {
                LOAD_WORD => registers[target] = context[offset as usize / 4],
                SET => registers[target] = value,
                COPY => registers[target] = registers[source],
                AND => registers[target] = current & value,
                SHIFT_RIGHT => registers[target] = current >> value,
                _ => {}
            }
            position += if jumps { offset as usize } else { 0 };
        }
    }

    #[test]
    fn a_container_has_the_standard_devices_and_no_others() {
        let program = compile(&rules(false));
        let may = |kind, numbers, access| allows(&program, kind, numbers, access);
        for numbers in [(1, 3), (1, 5), (1, 7), (1, 8), (1, 9), (5, 0), (5, 1), (5, 2), (136, 77), (10, 200)]
        {
            assert!(may('c', numbers, READ | WRITE) && may('c', numbers, MKNOD), "{numbers:?}");
        }
        // /dev/mem, /dev/kmsg, a serial port, a disk, and a block device with the numbers of
        // /dev/null.
        for (kind, numbers) in [('c', (1, 1)), ('c', (1, 11)), ('c', (4, 64)), ('b', (254, 0)), ('b', (1, 3))]
        {
            assert!(may(kind, numbers, MKNOD), "{kind} {numbers:?}");
            for access in [READ, WRITE, READ | WRITE, READ | MKNOD] {
                assert!(!may(kind, numbers, access), "{kind} {numbers:?} {access}");
            }
        }
        assert!(allows(&compile(&rules(true)), 'b', (254, 0), READ | WRITE));
    }

    #[test]
    fn later_rules_win() {
        let rule = |allow, minor, access| DeviceRule {
            allow,
            kind: DeviceKind::Character,
            major: Some(10),
            minor,
            access,
        };
        let rules = [rule(true, None, "rw"), rule(false, Some(1), "w"), rule(true, Some(2), "m")];
        let program = compile(&rules);
        let may = |minor, access| allows(&program, 'c', (10, minor), access);
        assert_eq!([may(0, READ | WRITE), may(0, MKNOD)], [true, false]);
        assert_eq!([may(1, READ), may(1, WRITE), may(1, READ | WRITE)], [true, false, false]);
        assert_eq!([may(2, READ), may(2, MKNOD)], [true, true]);
        assert!(!allows(&compile(&[]), 'c', (1, 3), READ));
    }
}
