//! Fields of ClusterRoles.

fields! {
    Object ["rbac.v1.ClusterRole"] {
        RULES: List = rules;
    }
}
