//! A reader sees who changed what, and only a writer the values of the past.

use expect_test::expect;

use super::{prepare, start, transcript, user};

#[tokio::test]
async fn a_viewer_who_came_later_reads_no_earlier_password() {
    let (fixture, admin) = start().await;
    let changes = r#"
        create configmap gone --from-literal password=hunter2
        delete configmap gone
        patch configmap shop -p {"data":{"DATABASE_URL":"postgres://elsewhere"}}
        create rolebinding viewer --clusterrole view --user bob
        create rolebinding editor --clusterrole edit --user eve"#;
    prepare(&admin, changes).await;
    let lines = "
        history cm/shop
        get cm/gone --at 1006 -o custom-columns=PASSWORD:.data.password
        undo cm/gone --dry-run
        undo --to 1006 --dry-run";
    expect![[r#"
        $ xctl history cm/shop
        Note: the values of a change need the right to update its object.
        REVISION   TIME                  USER   CLIENT   CHANGE
        1001       2026-11-24 09:00:00   ann             created configmap/shop
        1008       2026-11-24 09:30:00   ann             changed configmap/shop
            data.DATABASE_URL: (old value) → (new value)
        $ xctl get cm/gone --at 1006 -o custom-columns=PASSWORD:.data.password
        error: configmaps "gone" is forbidden: User "bob" cannot update resource "configmaps" in API group "" in the namespace "default": past values need that right; ask the cluster administrator for a role binding, or use another user's --kubeconfig
        [failed]
        $ xctl undo cm/gone --dry-run
        error: configmaps "gone" is forbidden: User "bob" cannot update resource "configmaps" in API group "" in the namespace "default": past values need that right; ask the cluster administrator for a role binding, or use another user's --kubeconfig
        [failed]
        $ xctl undo --to 1006 --dry-run
        error: *.* is forbidden: User "bob" cannot update resource "*" in API group "*" in the namespace "default": past values need that right; ask the cluster administrator for a role binding, or use another user's --kubeconfig
        [failed]
    "#]].assert_eq(&transcript(&user(&fixture, "bob", "users").await, lines).await);
    expect![[r#"
        $ xctl history cm/shop
        REVISION   TIME                  USER   CLIENT   CHANGE
        1001       2026-11-24 09:00:00   ann             created configmap/shop
        1008       2026-11-24 09:30:00   ann             changed configmap/shop
            data.DATABASE_URL: postgres://db → postgres://elsewhere
        $ xctl get cm/gone --at 1006 -o custom-columns=PASSWORD:.data.password
        The history has no status, and not what controllers have changed or replaced.
        PASSWORD
        hunter2
        $ xctl undo cm/gone --dry-run
        create configmap/gone
        $ xctl undo --to 1006 --dry-run
        create configmap/gone
        change configmap/shop
            data.DATABASE_URL: postgres://elsewhere → postgres://db
        ! the plan has only the kinds that you may list and update
    "#]]
    .assert_eq(&transcript(&user(&fixture, "eve", "users").await, lines).await);
}
