//! [`RequestContext`]: the user, deadline, audit id and warnings of a request. Every verb requires one.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use xebec_apimachinery::excerpt::shorten;
use xebec_json::{Value, json};
use xebec_model::user_info;

use crate::audit::AuditTrail;
use crate::authentication::account_name;

/// The timeout of a request without a deadline.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);

/// The group with all permissions.
pub const MASTERS_GROUP: &str = "system:masters";
/// The group of all authenticated users.
pub const AUTHENTICATED_GROUP: &str = "system:authenticated";
/// The group of node agents.
pub const NODES_GROUP: &str = "system:nodes";
/// The prefix of node agents' user names.
pub const NODE_USER_PREFIX: &str = "system:node:";

/// An authenticated user.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct User {
    /// The certificate's CN, or `system:serviceaccount:NAMESPACE:NAME`.
    pub name: String,
    /// The certificate's O fields, or the ServiceAccount's groups.
    pub groups: Vec<String>,
    /// The ServiceAccount's uid, `""` for a certificate.
    pub uid: String,
    /// More attributes of a token, such as the pod that it is bound to, by Kubernetes' keys.
    pub extra: BTreeMap<String, Vec<String>>,
}

impl User {
    /// Whether the user is a member of a group.
    #[must_use]
    pub fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|found| found == group)
    }

    /// The user as a `UserInfo` of `authentication.k8s.io`.
    pub(crate) fn to_user_info(&self) -> Value {
        let mut info = json!({"username": self.name, "groups": self.groups});
        user_info::UID.in_json().set_or_omit(&mut info, &self.uid);
        user_info::EXTRA.in_json().set_or_omit(&mut info, json!(self.extra));
        info
    }

    /// Whose share of a limit this user takes. The ServiceAccounts of a namespace have one share, since whoever edits
    /// the namespace can create any number of them.
    #[must_use]
    pub fn tenant(&self) -> &str {
        let without_name = |(_, name): (&str, &str)| self.name.strip_suffix(name)?.strip_suffix(':');
        account_name(&self.name).and_then(without_name).unwrap_or(&self.name)
    }

    /// Whether this is a node or a ServiceAccount of `kube-system`. What they need grows with the cluster, and all
    /// tenants depend on them.
    #[must_use]
    pub fn is_cluster_component(&self) -> bool {
        self.is_in(NODES_GROUP) || matches!(account_name(&self.name), Some(("kube-system", _)))
    }

    /// Whether this is neither an administrator nor a component of the cluster.
    #[must_use]
    pub fn is_ordinary(&self) -> bool {
        !self.is_in(MASTERS_GROUP) && !self.is_cluster_component()
    }

    /// The node's name, if this is a node agent.
    #[must_use]
    pub fn node(&self) -> Option<&str> {
        let name = self.name.strip_prefix(NODE_USER_PREFIX)?;
        self.is_in(NODES_GROUP).then_some(name)
    }
}

/// A verified ServiceAccount token. Its debug form hides it.
#[derive(Clone)]
pub struct AccountToken(pub(crate) Arc<str>);

impl fmt::Debug for AccountToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AccountToken")
    }
}

/// The context that every request carries.
#[derive(Clone, Debug)]
pub struct RequestContext {
    /// The user.
    pub user: User,
    /// The sender, if that is somebody else who impersonates the user.
    pub impersonator: Option<Arc<User>>,
    /// The client certificate (DER) with which the sender has authenticated.
    pub certificate: Option<Arc<[u8]>>,
    /// The token with which the sender has authenticated instead.
    pub token: Option<AccountToken>,
    /// The timeout of each request made with this context. The leader's loops make many requests with
    /// one context. It does not end a watch.
    pub timeout: Duration,
    /// The id of the request in log lines.
    pub audit_id: String,
    /// What the audit log records about the request.
    pub audit: AuditTrail,
    /// The leader's term, set by the leader's own loops. Such writes are never forwarded and fail after
    /// the term has ended.
    pub fence: Option<u64>,
    /// Whether a master makes the request for its own needs. Webhooks and policies do not see it.
    pub is_internal: bool,
    /// The owner of the fields that a write changes.
    pub field_manager: String,
    /// How the client names itself.
    pub user_agent: Option<http::HeaderValue>,
    /// Validates the request without writing anything.
    pub dry_run: bool,
    /// How to treat unknown fields.
    pub field_validation: FieldValidation,
    /// Warnings for the sender.
    pub warnings: Warnings,
}

/// How to treat unknown fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FieldValidation {
    /// Refuses them and suggests the intended names.
    #[default]
    Explained,
    /// Refuses unknown and duplicate fields, with the messages of Kubernetes.
    Strict,
    /// Drops unknown fields with a warning. The last of duplicate fields counts.
    Warn,
    /// Drops them silently.
    Ignore,
}

/// The warnings of a request. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Warnings(Arc<Mutex<Vec<String>>>);

impl Warnings {
    /// The maximum number of warnings in a response. More are dropped.
    const MAX_WARNINGS: usize = 32;
    /// The maximum length of a warning, which may quote input.
    const MAX_BYTES: usize = 4 << 10;

    /// Adds a warning, unless it is already there.
    pub fn add(&self, text: impl Into<String>) {
        let text = shorten(text.into(), Self::MAX_BYTES);
        let mut list = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if list.len() < Self::MAX_WARNINGS && !list.contains(&text) {
            list.push(text);
        }
    }

    /// Removes and returns all warnings.
    #[must_use]
    pub fn take(&self) -> Vec<String> {
        std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl RequestContext {
    /// The context of a user's request with the default timeout.
    #[must_use]
    pub fn new(user: User, audit_id: String) -> Self {
        let field_manager = user.name.rsplit(':').next().unwrap_or_default().to_owned();
        Self {
            user,
            impersonator: None,
            certificate: None,
            token: None,
            timeout: DEFAULT_TIMEOUT,
            audit_id,
            audit: AuditTrail::default(),
            fence: None,
            is_internal: false,
            field_manager,
            user_agent: None,
            dry_run: false,
            field_validation: FieldValidation::default(),
            warnings: Warnings::default(),
        }
    }

    /// The context of a leader's loop, such as `deployment-controller`, in its term.
    #[must_use]
    pub fn system(component: &str, term: u64) -> Self {
        Self { fence: Some(term), is_internal: false, ..Self::internal(component) }
    }

    /// The context of this master itself, at bootstrap or when it registers something. It has all
    /// permissions and is not bound to a term.
    #[must_use]
    pub fn internal(component: &str) -> Self {
        let user = User {
            name: format!("system:xebec:{component}"),
            groups: vec![MASTERS_GROUP.into(), AUTHENTICATED_GROUP.into()],
            ..User::default()
        };
        let mut context = Self::new(user, format!("xebec:{component}"));
        context.field_manager = component.to_owned();
        context.is_internal = true;
        context
    }

    /// Whether neither a built-in controller nor a node sent the request. Those read no warnings, and only pass on what
    /// is stored, so they could correct no mistake.
    #[must_use]
    pub fn is_from_client(&self) -> bool {
        self.fence.is_none() && self.user.node().is_none()
    }
}
