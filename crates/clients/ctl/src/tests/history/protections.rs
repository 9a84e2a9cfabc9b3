//! The plan of an undo marks what it would open.

use expect_test::expect;

use super::{apply_manifest, prepare, start, transcript};

const GUARDS: &str = "
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: ResourceQuota, metadata: {name: small}, spec: {hard: {pods: '1'}}}
- {apiVersion: v1, kind: LimitRange, metadata: {name: small}, spec: {limits: [{type: Pod, max: {cpu: '1'}}]}}
- {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny}, spec: {podSelector: {}}}
";

#[tokio::test]
async fn only_steps_that_loosen_a_protection_are_marked() {
    let (fixture, admin) = start().await;
    let generous = "
        create role dev --verb get,delete --resource pods
        create rolebinding bob --role dev --user bob
        create rolebinding eve --role dev --user eve";
    prepare(&admin, generous).await;
    let revision = fixture.store.latest().revision();
    apply_manifest(&admin.client, GUARDS).await;
    let strict = r#"
        label namespace default pod-security.kubernetes.io/enforce=restricted
        patch role dev --type json -p [{"op":"remove","path":"/rules/0/verbs/1"}]
        delete rolebinding eve
        label rolebinding bob team=a
        create rolebinding joe --role dev --user joe"#;
    prepare(&admin, strict).await;
    expect![[r#"
        $ xctl undo --to 1008
        delete networkpolicy.networking.k8s.io/deny
            ! what it owns is deleted with it
            ! SECURITY: it may allow connections that are refused now
        delete resourcequota/small
            ! SECURITY: it lifts these limits
        delete limitrange/small
            ! SECURITY: it lifts these limits
        delete rolebinding.rbac.authorization.k8s.io/joe
            ! what it owns is deleted with it
        change namespace/default
            metadata.labels.pod-security.kubernetes.io/enforce: restricted → (none)
            ! SECURITY: it changes which pods Pod Security admits
        change role.rbac.authorization.k8s.io/dev
            rules[0].verbs: ["get"] → ["get","delete"]
            ! SECURITY: it may grant rights that were revoked
        change rolebinding.rbac.authorization.k8s.io/bob
            metadata.labels.team: a → (none)
        create rolebinding.rbac.authorization.k8s.io/eve
            ! SECURITY: it grants a role that was revoked
        ! 6 of 8 steps may loosen a protection: to leave them out, undo single kinds or objects
        error: nothing was changed: add --yes to carry out this plan
        [failed]
        $ xctl undo rolebinding/eve
        create rolebinding.rbac.authorization.k8s.io/eve
            ! SECURITY: it grants a role that was revoked
        rolebinding.rbac.authorization.k8s.io/eve created
    "#]]
    .assert_eq(&transcript(&admin, &format!("undo --to {revision} \n undo rolebinding/eve")).await);
}
