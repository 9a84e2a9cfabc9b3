# A Service whose selector has a typing mistake.
#
# $ xctl why service/catalog
# Service catalog has no endpoints: its selector app=catalogue matches no pod in namespace default; set spec.selector of
# the Service to app=catalog, which catalog-<id> and catalog-<id> have, or label the intended pods with app=catalogue.
apiVersion: v1
kind: Service
metadata: {name: catalog}
spec:
  selector: {app: catalogue}
  ports: [{port: 80, targetPort: http}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: catalog}
spec:
  replicas: 2
  selector: {matchLabels: {app: catalog}}
  template:
    metadata: {labels: {app: catalog}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: catalog
          image: xebec.local/busybox:1
          imagePullPolicy: IfNotPresent
          command: [/bin/busybox, httpd, -f, -p, "8080"]
          ports: [{name: http, containerPort: 8080}]
