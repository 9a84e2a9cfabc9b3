//! Explains a request that the API has forbidden a pod, by the binding that nearly allows it.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_model::role_binding::{SUBJECTS, role_ref};
use xebec_model::{PolicyRule, pod, policy_rule, role, subject};

use super::{LogClue, LogLine, between};
use crate::evidence::cluster_facts::ClusterFacts;
use crate::wording::{kind_and_name, list};

const ACCOUNT_PREFIX: &str = "system:serviceaccount:";
const DEFAULT_ACCOUNT: &str = "default";

/// A request of the pod's own ServiceAccount.
struct ForbiddenRequest<'a> {
    namespace: &'a str,
    account: &'a str,
    verb: &'a str,
    resource: &'a str,
    group: &'a str,
    /// `None` for a list, a watch or a creation.
    name: Option<&'a str>,
    /// `None` at the cluster scope.
    target_namespace: Option<&'a str>,
}

/// Whether roles and their bindings would help to explain a log.
#[must_use]
pub fn needs_roles(lines: &[String]) -> bool {
    lines.iter().any(|line| line.contains(ACCOUNT_PREFIX))
}

pub(super) fn find(line: &LogLine<'_>) -> Option<LogClue> {
    // Log formats often escape quotation marks.
    let text = line.text.replace('\\', "");
    let request = ForbiddenRequest::parse(line.pod, &text)?;
    let ForbiddenRequest { account, verb, .. } = request;
    let scope =
        request.target_namespace.map_or("at the cluster scope".to_owned(), |it| format!("in namespace {it}"));
    let refusal = format!("is not allowed to {verb} {} {scope} as ServiceAccount {account}", request.kind());
    let mut bindings = line.facts.objects("RoleBinding").chain(line.facts.objects("ClusterRoleBinding"));
    Some(match bindings.find_map(|binding| request.explain_binding(line.facts, binding)) {
        Some(LogClue { cause, fix }) => LogClue { cause: format!("{refusal}, and {cause}"), fix },
        None => LogClue { cause: refusal, fix: request.suggest_grant(line.facts) },
    })
}

impl<'a> ForbiddenRequest<'a> {
    /// `pods "db" is forbidden: User "system:serviceaccount:shop:web" cannot get resource "pods" in API group "" in the
    /// namespace "shop"`.
    fn parse(pod: &Object, text: &'a str) -> Option<Self> {
        let (namespace, account) = between(text, ACCOUNT_PREFIX, "\"")?.split_once(':')?;
        let before_refusal = text.split_once("\" is forbidden").map(|(before, _)| before);
        let request = Self {
            namespace,
            account,
            verb: between(text, "cannot ", " resource ")?,
            resource: between(text, "resource \"", "\"")?,
            group: between(text, "API group \"", "\"").unwrap_or_default(),
            name: before_refusal.and_then(|before| before.rsplit('"').next()),
            target_namespace: between(text, "in the namespace \"", "\""),
        };
        // A log can contain any text. So permissions are only suggested for the pod's own account, and only plain
        // words become part of a command.
        let own_account = pod::spec::SERVICE_ACCOUNT_NAME.non_empty(pod).unwrap_or(DEFAULT_ACCOUNT);
        let is_own = namespace == pod.namespace() && account == own_account;
        let is_word =
            |word: &str| word.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'.' | b'/'));
        let words =
            [namespace, account, request.verb, &request.kind(), request.target_namespace.unwrap_or_default()];
        let is_plain = words.into_iter().all(is_word);
        (is_own && is_plain).then_some(request)
    }

    fn kind(&self) -> String {
        if self.group.is_empty() {
            self.resource.to_owned()
        } else {
            format!("{}.{}", self.resource, self.group)
        }
    }

    /// `None` unless one mistake keeps the binding from allowing the request.
    fn explain_binding(&self, facts: &ClusterFacts, binding: &Object) -> Option<LogClue> {
        let Self { namespace, account, .. } = *self;
        let name = kind_and_name(binding);
        let role_kind = role_ref::KIND.get(binding);
        let role_name = role_ref::NAME.get(binding);
        let role_namespace = if role_kind == "Role" { binding.namespace() } else { "" };
        let accounts = SUBJECTS.get(binding).filter(|it| subject::KIND.get(it) == "ServiceAccount");
        let accounts = Vec::from_iter(accounts.map(|it| {
            (subject::NAMESPACE.non_empty(it).unwrap_or(binding.namespace()), subject::NAME.get(it))
        }));
        let is_bound = accounts.contains(&(namespace, account));
        let is_in_scope =
            binding.namespace().is_empty() || Some(binding.namespace()) == self.target_namespace;
        if is_bound && facts.is_missing(role_kind, role_namespace, role_name) {
            return Some(LogClue {
                cause: format!("its {name} refers to the {role_kind} {role_name}, which does not exist"),
                fix: format!("Create that {role_kind}, or create the binding again with another roleRef."),
            });
        }
        let role = facts.find(role_kind, role_namespace, role_name)?;
        let rules = Vec::from_iter(role::RULES.get(role).filter(|rule| self.has_kind_and_verb_of(rule)));
        if rules.is_empty() {
            return None;
        }
        if !rules.iter().any(|rule| self.has_name_of(rule)) {
            let names = rules.iter().flat_map(|rule| policy_rule::RESOURCE_NAMES.get(*rule));
            let names = Vec::from_iter(BTreeSet::from_iter(names));
            return (is_bound && is_in_scope).then(|| LogClue {
                cause: format!("its {name} allows that only for the resourceNames {}", list(&names)),
                fix: self.suggest_grant(facts),
            });
        }
        if !is_in_scope {
            return is_bound.then(|| LogClue {
                cause: format!("its {name} allows that only in namespace {}", binding.namespace()),
                fix: self.suggest_grant(facts),
            });
        }
        if is_bound {
            return None;
        }
        if account == DEFAULT_ACCOUNT {
            let (_, other) = accounts.iter().find(|(home, _)| *home == namespace)?;
            return Some(LogClue {
                cause: format!("{name} allows that to the ServiceAccount {other}"),
                fix: format!("If that account is meant, set serviceAccountName: {other} in the pod's spec."),
            });
        }
        let (home, _) = accounts.iter().find(|(_, other)| *other == account)?;
        Some(LogClue {
            cause: format!("{name} allows that to the account of that name in namespace {home}"),
            fix: format!("Give that binding a subject with the namespace {namespace}."),
        })
    }

    fn has_kind_and_verb_of(&self, rule: &PolicyRule) -> bool {
        policy_rule::VERBS.get(rule).any(|verb| verb == "*" || verb == self.verb)
            && policy_rule::API_GROUPS.get(rule).any(|group| group == "*" || group == self.group)
            && policy_rule::RESOURCES.get(rule).any(|it| policy_rule::matches_resource(it, self.resource))
    }

    fn has_name_of(&self, rule: &PolicyRule) -> bool {
        let names = Vec::from_iter(policy_rule::RESOURCE_NAMES.get(rule));
        names.is_empty() || self.name.is_some_and(|name| names.contains(&name))
    }

    fn suggest_grant(&self, facts: &ClusterFacts) -> String {
        let Self { namespace, account, verb, resource, .. } = *self;
        // Clients that read need all three verbs: they list first, then watch.
        let verbs = if ["get", "list", "watch"].contains(&verb) { "get,list,watch" } else { verb };
        let name = format!("{account}-{}", resource.replace('/', "-"));
        let role = if self.target_namespace.is_some() { "role" } else { "clusterrole" };
        let command = |words| facts.command(self.target_namespace.unwrap_or_default(), words);
        let create = command(format!("create {role} {name} --verb {verbs} --resource {}", self.kind()));
        let bind = command(format!(
            "create {role}binding {name} --{role} {name} --serviceaccount {namespace}:{account}"
        ));
        format!("Grant the permission with {create} and {bind}.")
    }
}
