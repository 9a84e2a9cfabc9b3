apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: web
          image: xebec.local/busybox:1
          args: ["-c", "echo $COLOR $SIZE; exec sleep 100000"]
          envFrom: [{configMapRef: {name: settings}}]
