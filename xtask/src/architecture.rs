//! The processors that Xebec runs on, and their names in each tool.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, bail};

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Architecture {
    Amd64,
    Arm64,
}

impl Architecture {
    pub(crate) const NATIVE: Self = if cfg!(target_arch = "aarch64") { Self::Arm64 } else { Self::Amd64 };

    /// Reads the field `e_machine` of a program.
    pub(crate) fn of_binary(path: &Path) -> Result<Self> {
        let mut header = [0; 20];
        File::open(path)
            .and_then(|mut file| file.read_exact(&mut header))
            .with_context(|| path.display().to_string())?;
        match header {
            [0x7f, b'E', b'L', b'F', .., 62, 0] => Ok(Self::Amd64),
            [0x7f, b'E', b'L', b'F', .., 183, 0] => Ok(Self::Arm64),
            _ => bail!("{} is not a program for x86-64 or arm64: name a xebec binary", path.display()),
        }
    }

    /// Debian's name.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Amd64 => "amd64",
            Self::Arm64 => "arm64",
        }
    }

    /// How the names of the release's archive and symbols begin.
    pub(crate) fn release_name(self) -> String {
        format!("xebec-{}-linux-{}", env!("CARGO_PKG_VERSION"), self.name())
    }

    pub(crate) fn objcopy(self) -> &'static str {
        match self {
            Self::Amd64 => "x86_64-linux-gnu-objcopy",
            Self::Arm64 => "aarch64-linux-gnu-objcopy",
        }
    }

    pub(crate) fn triple(self) -> &'static str {
        match self {
            Self::Amd64 => "x86_64-unknown-linux-gnu",
            Self::Arm64 => "aarch64-unknown-linux-gnu",
        }
    }

    /// Runs a program of this architecture, emulated if this machine has another one.
    pub(crate) fn command(self, program: &Path) -> Command {
        let mut emulator = match self {
            _ if self == Self::NATIVE => return Command::new(program),
            Self::Amd64 => Command::new("qemu-x86_64-static"),
            Self::Arm64 => Command::new("qemu-aarch64-static"),
        };
        emulator.arg(program);
        emulator
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_names_its_architecture() {
        assert_eq!(Architecture::of_binary(Path::new("/proc/self/exe")).ok(), Some(Architecture::NATIVE));
        assert!(Architecture::of_binary(Path::new("Cargo.toml")).is_err());
    }
}
