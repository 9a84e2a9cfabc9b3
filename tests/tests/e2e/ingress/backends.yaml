# Backends that hang up, never respond, have no endpoints, or upgrade the connection and echo.
apiVersion: v1
kind: Pod
metadata: {name: hangs-up, labels: {app: hangs-up}}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: one, image: "xebec.local/busybox:1", command: [/bin/busybox, nc, -ll, -p, "8080", -e, /bin/sh, -c, "read line"]}]
---
apiVersion: v1
kind: Pod
metadata: {name: silent, labels: {app: silent}}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: one, image: "xebec.local/busybox:1", command: [/bin/busybox, nc, -ll, -p, "8080", -e, /bin/sleep, "1000"]}]
---
apiVersion: v1
kind: Pod
metadata: {name: socket, labels: {app: socket}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: one
      image: xebec.local/busybox:1
      command:
        - /bin/busybox
        - nc
        - -ll
        - -p
        - "8080"
        - -e
        - /bin/sh
        - -c
        - |
          while read -r line && [ "${#line}" -gt 1 ]; do :; done
          printf 'HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n'
          exec cat
---
apiVersion: v1
kind: Service
metadata: {name: hangs-up}
spec: {selector: {app: hangs-up}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: silent}
spec: {selector: {app: silent}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: socket}
spec: {selector: {app: socket}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: empty}
spec: {selector: {app: empty}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: failing, annotations: {ingress.xebec.io/read-timeout-seconds: "1"}}
spec:
  ingressClassName: xebec
  rules:
    - host: failing.test
      http:
        paths:
          - {path: /502, pathType: Prefix, backend: {service: {name: hangs-up, port: {number: 80}}}}
          - {path: /503, pathType: Prefix, backend: {service: {name: empty, port: {number: 80}}}}
          - {path: /504, pathType: Prefix, backend: {service: {name: silent, port: {number: 80}}}}
          - {path: /socket, pathType: Exact, backend: {service: {name: socket, port: {number: 80}}}}
