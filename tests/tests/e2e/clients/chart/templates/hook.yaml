apiVersion: batch/v1
kind: Job
metadata:
  name: hook
  annotations: {helm.sh/hook: "pre-install,pre-upgrade,pre-rollback"}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: mix
          image: xebec.local/busybox:1
          args: ["-c", "echo mixing {{ .Values.color }}; [ {{ .Values.color }} != plaid ]"]
