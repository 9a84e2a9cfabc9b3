apiVersion: v1
kind: ServiceAccount
metadata: {name: informer}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: informer}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{kind: ServiceAccount, name: informer, namespace: default}]
---
apiVersion: v1
kind: Pod
metadata: {name: informer}
spec:
  serviceAccountName: informer
  restartPolicy: Never
  containers:
    - name: informer
      image: xebec.local/busybox:1
      command: [/informer]
      volumeMounts: [{name: program, mountPath: /informer, readOnly: true}]
  volumes: [{name: program, hostPath: {path: "PROGRAM", type: File}}]
