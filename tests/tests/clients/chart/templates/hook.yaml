apiVersion: v1
kind: Pod
metadata:
  name: hook
  annotations: {helm.sh/hook: "pre-install,pre-upgrade,pre-rollback"}
spec:
  restartPolicy: Never
  containers:
    - name: mix
      image: xebec.local/busybox:1
      args: ["-c", "echo mixing {{ .Values.color }}; [ {{ .Values.color }} != plaid ]"]
