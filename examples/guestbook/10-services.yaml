# Services are created first, because pods find them through environment variables.
apiVersion: v1
kind: Service
metadata:
  name: redis
  labels: {app: redis}
spec:
  selector: {app: redis}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
---
apiVersion: v1
kind: Service
metadata:
  name: guestbook
  labels: {app: guestbook}
spec:
  type: NodePort
  selector: {app: guestbook}
  ports:
    - {name: http, port: 80, targetPort: http, nodePort: 30080}
---
apiVersion: v1
kind: Service
metadata:
  name: website
  labels: {app: website}
spec:
  type: NodePort
  selector: {app: website}
  ports:
    - {name: http, port: 80, targetPort: http, nodePort: 30081}
