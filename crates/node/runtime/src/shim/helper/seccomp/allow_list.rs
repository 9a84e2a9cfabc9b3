//! The system calls that the default profile allows without a condition. They are those that containerd
//! allows, and four more, since here the profile also applies to pods that name none: `get_mempolicy` only
//! reads, and `pivot_root`, `migrate_pages` and `move_pages` need a capability.

/// Files, directories and descriptors.
const FILES: &str = "\
    access chdir chmod chown chown32 close close_range copy_file_range creat dup dup2 dup3 faccessat \
    faccessat2 fadvise64 fadvise64_64 fallocate fanotify_mark fchdir fchmod fchmodat fchown fchown32 \
    fchownat fcntl fcntl64 fdatasync fgetxattr flistxattr flock fremovexattr fsetxattr fstat fstat64 \
    fstatat64 fstatfs fstatfs64 fsync ftruncate ftruncate64 futimesat getcwd getdents getdents64 \
    getxattr inotify_add_watch inotify_init inotify_init1 inotify_rm_watch io_cancel ioctl \
    io_destroy io_getevents io_pgetevents io_pgetevents_time64 io_setup io_submit lchown lchown32 \
    lgetxattr link linkat listxattr llistxattr _llseek lremovexattr lseek lsetxattr lstat lstat64 \
    mkdir mkdirat mknod mknodat name_to_handle_at newfstatat open openat openat2 pipe pipe2 pread64 \
    preadv preadv2 pwrite64 pwritev pwritev2 read readahead readlink readlinkat readv removexattr \
    rename renameat renameat2 rmdir sendfile sendfile64 setxattr splice stat stat64 statfs statfs64 \
    statx symlink symlinkat sync sync_file_range syncfs tee truncate truncate64 umask unlink \
    unlinkat utime utimensat utimensat_time64 utimes vmsplice write writev";

/// The memory of the process.
const MEMORY: &str = "\
    brk madvise membarrier memfd_create memfd_secret mincore mlock mlock2 mlockall mmap mmap2 \
    mprotect mremap msync munlock munlockall munmap get_mempolicy pkey_alloc pkey_free pkey_mprotect \
    remap_file_pages";

/// Processes, threads and their scheduling.
const PROCESSES: &str = "\
    arch_prctl execve execveat exit exit_group fork get_robust_list get_thread_area getcpu getpgid \
    getpgrp getpid getppid getpriority getrandom getrlimit getrusage getsid gettid ioprio_get \
    ioprio_set modify_ldt pidfd_open prctl prlimit64 process_mrelease process_vm_readv \
    process_vm_writev ptrace rseq sched_get_priority_max sched_get_priority_min sched_getaffinity \
    sched_getattr sched_getparam sched_getscheduler sched_rr_get_interval \
    sched_rr_get_interval_time64 sched_setaffinity sched_setattr sched_setparam sched_setscheduler \
    sched_yield set_robust_list set_thread_area set_tid_address setpgid setpriority setrlimit setsid \
    sysinfo ugetrlimit uname vfork wait4 waitid waitpid";

/// Users, groups, and confining oneself further.
const CREDENTIALS: &str = "\
    capget capset getegid getegid32 geteuid geteuid32 getgid getgid32 getgroups getgroups32 \
    getresgid getresgid32 getresuid getresuid32 getuid getuid32 landlock_add_rule \
    landlock_create_ruleset landlock_restrict_self seccomp setfsgid setfsgid32 setfsuid setfsuid32 \
    setgid setgid32 setgroups setgroups32 setregid setregid32 setresgid setresgid32 setresuid \
    setresuid32 setreuid setreuid32 setuid setuid32";

/// Signals, and waiting for events.
const EVENTS: &str = "\
    epoll_create epoll_create1 epoll_ctl epoll_ctl_old epoll_pwait epoll_pwait2 epoll_wait \
    epoll_wait_old eventfd eventfd2 futex futex_time64 futex_waitv kill _newselect pause \
    pidfd_send_signal poll ppoll ppoll_time64 pselect6 pselect6_time64 restart_syscall rt_sigaction \
    rt_sigpending rt_sigprocmask rt_sigqueueinfo rt_sigreturn rt_sigsuspend rt_sigtimedwait \
    rt_sigtimedwait_time64 rt_tgsigqueueinfo select sigaltstack signalfd signalfd4 sigprocmask \
    sigreturn tgkill tkill";

/// Clocks and timers. The kernel lets only SYS_TIME adjust a clock.
const TIME: &str = "\
    adjtimex alarm clock_adjtime clock_adjtime64 clock_getres clock_getres_time64 clock_gettime \
    clock_gettime64 clock_nanosleep clock_nanosleep_time64 getitimer gettimeofday nanosleep \
    setitimer time timer_create timer_delete timer_getoverrun timer_gettime timer_gettime64 \
    timer_settime timer_settime64 timerfd_create timerfd_gettime timerfd_gettime64 timerfd_settime \
    timerfd_settime64 times";

/// Sockets, message queues, semaphores and shared memory.
const COMMUNICATION: &str = "\
    accept accept4 bind connect getpeername getsockname getsockopt ipc listen mq_getsetattr \
    mq_notify mq_open mq_timedreceive mq_timedreceive_time64 mq_timedsend mq_timedsend_time64 \
    mq_unlink msgctl msgget msgrcv msgsnd recv recvfrom recvmmsg recvmmsg_time64 recvmsg semctl \
    semget semop semtimedop semtimedop_time64 send sendmmsg sendmsg sendto setsockopt shmat shmctl \
    shmdt shmget shutdown socketcall socketpair";

/// Calls that only 32-bit ARM has.
const ARM: &str = "arm_fadvise64_64 arm_sync_file_range breakpoint cacheflush set_tls";

/// The calls that a capability adds.
const BY_CAPABILITY: [(&str, &str); 14] = [
    ("CAP_BPF", "bpf"),
    ("CAP_DAC_READ_SEARCH", "open_by_handle_at"),
    ("CAP_PERFMON", "perf_event_open"),
    (
        "CAP_SYS_ADMIN",
        "bpf clone clone3 fanotify_init fsconfig fsmount fsopen fspick lookup_dcookie mount mount_setattr \
         move_mount open_tree perf_event_open quotactl quotactl_fd setdomainname sethostname setns syslog \
         pivot_root umount umount2 unshare",
    ),
    ("CAP_SYS_BOOT", "reboot"),
    ("CAP_SYS_CHROOT", "chroot"),
    ("CAP_SYS_MODULE", "delete_module finit_module init_module"),
    ("CAP_SYS_NICE", "mbind migrate_pages move_pages set_mempolicy set_mempolicy_home_node"),
    ("CAP_SYS_PACCT", "acct"),
    ("CAP_SYS_PTRACE", "kcmp pidfd_getfd process_madvise"),
    ("CAP_SYS_RAWIO", "ioperm iopl"),
    ("CAP_SYS_TIME", "clock_settime clock_settime64 settimeofday stime"),
    ("CAP_SYS_TTY_CONFIG", "vhangup"),
    ("CAP_SYSLOG", "syslog"),
];

/// The names of the calls for a process with these capabilities.
pub(super) fn allowed_calls(capabilities: &[String]) -> impl Iterator<Item = &'static str> {
    let granted = BY_CAPABILITY.iter().filter(|(needed, _)| capabilities.iter().any(|name| name == needed));
    let always = [FILES, MEMORY, PROCESSES, CREDENTIALS, EVENTS, TIME, COMMUNICATION, ARM];
    always.into_iter().chain(granted.map(|(_, calls)| *calls)).flat_map(str::split_whitespace)
}

#[cfg(test)]
mod tests {
    use libseccomp::ScmpSyscall;

    use super::*;

    #[test]
    fn libseccomp_knows_every_name() {
        let all = BY_CAPABILITY.map(|(name, _)| name.to_owned());
        let unknown: Vec<&str> =
            allowed_calls(&all).filter(|name| ScmpSyscall::from_name(name).is_err()).collect();
        assert_eq!(unknown, Vec::<&str>::new());
    }
}
