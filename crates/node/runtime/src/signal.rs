//! The names and numbers of signals, including the real-time ones.

use nix::sys::signal::Signal;

/// The range of real-time signals as programs built with glibc see it, and as containerd names it.
const SIGRTMIN: i32 = 34;
const SIGRTMAX: i32 = 64;

/// Whether the kernel has a signal with this number.
pub(crate) fn is_signal(number: i32) -> bool {
    (1..=SIGRTMAX).contains(&number)
}

/// Parses a signal: `SIGQUIT`, `QUIT`, `3`, `SIGRTMIN+3` or `SIGRTMAX-1`. `None` if there is no such signal.
pub fn parse_signal(text: &str) -> Option<i32> {
    if let Ok(number) = text.parse() {
        return is_signal(number).then_some(number);
    }
    let upper = text.to_ascii_uppercase();
    match upper.strip_prefix("SIG").unwrap_or(&upper) {
        "CLD" => Some(libc::SIGCHLD),
        "IOT" => Some(libc::SIGABRT),
        "POLL" => Some(libc::SIGIO),
        "RTMIN" => Some(SIGRTMIN),
        "RTMAX" => Some(SIGRTMAX),
        name if name.starts_with("RT") => parse_real_time(name),
        name => format!("SIG{name}").parse::<Signal>().ok().map(|signal| signal as i32),
    }
}

fn parse_real_time(name: &str) -> Option<i32> {
    let offset = |prefix: &str| name.strip_prefix(prefix)?.parse::<u8>().ok().map(i32::from);
    let number =
        offset("RTMIN+").map(|it| SIGRTMIN + it).or_else(|| offset("RTMAX-").map(|it| SIGRTMAX - it));
    number.filter(|number| (SIGRTMIN..=SIGRTMAX).contains(number))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_are_names_or_numbers() {
        let valid = ["SIGQUIT", "quit", "3", "SIGIOT", "SIGRTMIN", "SIGRTMIN+3", "RTMAX-1", "64"];
        assert_eq!(valid.map(parse_signal), [3, 3, 3, 6, 34, 37, 63, 64].map(Some));
        for invalid in ["", "SIGNOPE", "0", "-1", "65", "SIGRTMIN+31", "SIGRTMAX-31", "SIGRTMIN-1"] {
            assert_eq!(parse_signal(invalid), None, "{invalid}");
        }
    }
}
