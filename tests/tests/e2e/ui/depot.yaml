apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: store, namespace: depot}
spec:
  parentRefs: [{name: front}]
  hostnames: [depot.example.com]
  rules: [{backendRefs: [{name: store, port: 80}]}]
---
apiVersion: v1
kind: Service
metadata: {name: store, namespace: depot}
spec: {selector: {app: store}, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: store, namespace: depot}
spec:
  selector: {matchLabels: {app: store}}
  template:
    metadata: {labels: {app: store}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - {name: store, image: IMAGE, command: [sleep, "999"], volumeMounts: [{name: data, mountPath: /data}]}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
