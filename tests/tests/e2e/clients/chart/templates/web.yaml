apiVersion: example.com/v1
kind: Paint
metadata: {name: wall}
spec: {color: "{{ .Values.color }}"}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  selector: {app: web}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web, color: "{{ .Values.color }}"}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: web
          image: xebec.local/busybox:1
          args: ["-c", "exec httpd -f -p 8080 -h /tmp"]
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
