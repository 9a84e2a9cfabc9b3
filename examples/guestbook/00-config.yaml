# The guestbook's greeting and the redis password.
apiVersion: v1
kind: ConfigMap
metadata:
  name: guestbook
  labels: {app: guestbook}
data:
  greeting: Welcome aboard the Xebec
---
apiVersion: v1
kind: Secret
metadata:
  name: redis
  labels: {app: redis}
stringData:
  password: three-masts
