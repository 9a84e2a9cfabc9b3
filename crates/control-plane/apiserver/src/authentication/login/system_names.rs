//! [`SystemNames`]: keeps a foreign login from naming the cluster's own users and groups.
//!
//! At many providers anybody can create a group, and could call it `system:masters`.

use std::sync::Once;

use crate::authentication::impersonation::{ANONYMOUS_USER, UNAUTHENTICATED_GROUP};
use crate::{AUTHENTICATED_GROUP, User};

/// What the names of the cluster's own users and groups begin with.
const RESERVED_PREFIXES: [&str; 2] = ["system:", "xebec:"];

/// The reserved names that one login may use.
pub(super) struct SystemNames {
    /// The login's table in the configuration.
    table: &'static str,
    allowed: Vec<String>,
    warning: Once,
}

impl SystemNames {
    pub(super) fn new(table: &'static str, allowed: &[String]) -> Self {
        // These give no more than any login has.
        let harmless = [AUTHENTICATED_GROUP, UNAUTHENTICATED_GROUP, ANONYMOUS_USER].map(str::to_owned);
        Self { table, allowed: [allowed, &harmless].concat(), warning: Once::new() }
    }

    /// Refuses a reserved user, and leaves reserved groups out.
    pub(super) fn restrict(&self, mut user: User) -> Result<User, String> {
        let table = self.table;
        if self.is_forbidden(&user.name) {
            return Err(format!(
                "the user {:?} counts only if {table}.allowed_system_names has it",
                user.name
            ));
        }
        for group in user.groups.extract_if(.., |group| self.is_forbidden(group)) {
            self.warning.call_once(|| {
                tracing::warn!(
                    user = user.name,
                    group,
                    "a group counts only if {table}.allowed_system_names has it"
                );
            });
        }
        Ok(user)
    }

    fn is_forbidden(&self, name: &str) -> bool {
        RESERVED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
            && !self.allowed.iter().any(|allowed| allowed == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_names_count_only_if_they_are_listed() {
        let log_in = |allowed: &[&str], name: &str| {
            let groups =
                ["dev", "system:masters", "system:serviceaccounts", "xebec:masters", "system:authenticated"];
            let user =
                User { name: name.into(), groups: groups.map(str::to_owned).into(), ..User::default() };
            let allowed = Vec::from_iter(allowed.iter().map(|name| (*name).to_owned()));
            SystemNames::new("oidc", &allowed).restrict(user).map(|user| user.groups.join(" "))
        };
        assert_eq!(log_in(&[], "jane").as_deref(), Ok("dev system:authenticated"));
        assert_eq!(
            log_in(&["system:masters"], "jane").as_deref(),
            Ok("dev system:masters system:authenticated")
        );
        let account = "system:serviceaccount:kube-system:admin";
        let refusal = format!("the user {account:?} counts only if oidc.allowed_system_names has it");
        assert_eq!(log_in(&["system:masters"], account), Err(refusal));
        assert_eq!(log_in(&[account], account).as_deref(), Ok("dev system:authenticated"));
    }
}
