//! The command line of a Go program. Each flag is taken by whoever honours it, and those that are left are refused.

use std::fmt::Display;
use std::str::FromStr;

use crate::error::MasterError;

/// The names and values of the flags that nobody has taken yet, in their order.
pub(super) struct UnreadFlags(Vec<(String, String)>);

impl UnreadFlags {
    /// Reads `--name=value`, `--name value` and `--name`, also with one dash.
    pub(super) fn parse(args: Vec<String>) -> Result<Self, MasterError> {
        let mut args = args.into_iter().filter(|arg| !arg.is_empty()).peekable();
        let mut flags = Vec::new();
        while let Some(arg) = args.next() {
            if !arg.starts_with('-') {
                return Err(MasterError::Refused(format!("{arg:?}: expected a flag, such as --name=value")));
            }
            let flag = arg.trim_start_matches('-');
            let (name, value) = match flag.split_once('=') {
                Some((name, value)) => (name, Some(value.to_owned())),
                None => (flag, args.next_if(|next| !next.starts_with('-'))),
            };
            flags.push((name.to_owned(), value.unwrap_or_else(|| "true".to_owned())));
        }
        Ok(Self(flags))
    }

    /// Takes the items of a flag that may be repeated, and have commas.
    pub(super) fn list(&mut self, name: &str) -> Vec<String> {
        let values = self.take(name).join(",");
        values.split(',').filter(|item| !item.is_empty()).map(str::to_owned).collect()
    }

    /// Takes the last value of a flag. An empty one counts as none.
    pub(super) fn optional<T: FromStr<Err: Display>>(
        &mut self,
        name: &str,
    ) -> Result<Option<T>, MasterError> {
        let value = self.take(name).pop().filter(|value| !value.is_empty());
        value.map(|value| value.parse().map_err(|error| invalid(name, &value, error))).transpose()
    }

    /// Takes flags that change nothing that a test could see.
    pub(super) fn ignore(&mut self, names: &[&str]) {
        self.0.retain(|(name, _)| !names.contains(&name.as_str()));
    }

    /// Takes the items of a flag that `is_honoured` accepts, and leaves the others.
    pub(super) fn accept(&mut self, name: &str, mut is_honoured: impl FnMut(&str) -> bool) {
        let others = self.list(name).into_iter().filter(|item| !is_honoured(item));
        self.0.extend(others.map(|item| (name.to_owned(), item)));
    }

    /// Names all flags that are left.
    pub(super) fn refuse_rest(self) -> Result<(), MasterError> {
        if self.0.is_empty() {
            return Ok(());
        }
        let flags: Vec<_> = self.0.iter().map(|(name, value)| format!("--{name}={value}")).collect();
        Err(MasterError::Refused(format!(
            "Xebec cannot honour {}: leave that out, or run this suite on the programs of Kubernetes",
            flags.join(" ").escape_debug()
        )))
    }

    fn take(&mut self, name: &str) -> Vec<String> {
        self.0.extract_if(.., |(found, _)| found == name).map(|(_, value)| value).collect()
    }
}

/// The error for a value that cannot be used.
pub(super) fn invalid(name: &str, value: &str, why: impl Display) -> MasterError {
    MasterError::Refused(format!("--{name}={value:?}: {why}"))
}

/// The error for a flag that envtest passes unless a suite removes it.
pub(super) fn missing(name: &str) -> MasterError {
    MasterError::Refused(format!("--{name} is required"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> UnreadFlags {
        UnreadFlags::parse(line.split(' ').map(str::to_owned).collect()).expect("flags")
    }

    #[test]
    fn all_forms_of_a_flag_are_read() {
        let mut flags = parse("--a=1 --a 2 --on -l=x,y --l z --empty=");
        assert_eq!(flags.optional("a").expect("a number"), Some(2));
        assert_eq!(flags.optional("on").expect("a boolean"), Some(true));
        assert_eq!(flags.optional::<u16>("empty").expect("no value"), None);
        assert_eq!(flags.list("l"), ["x", "y", "z"]);
        flags.refuse_rest().expect("all were taken");
    }

    #[test]
    fn what_is_not_honoured_is_named() {
        let mut flags = parse("--mode=RBAC,ABAC --other --v=4");
        flags.accept("mode", |mode| mode == "RBAC");
        flags.ignore(&["v"]);
        let error = flags.refuse_rest().expect_err("two are left").to_string();
        assert!(error.starts_with("Xebec cannot honour --other=true --mode=ABAC: "), "{error}");
    }
}
