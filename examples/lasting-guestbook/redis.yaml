# Gives the guestbook's Redis a claim on node n1, and has it sync each entry to a log there.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: redis
  # Without this, the claim goes to the node of its first pod.
  annotations: {volume.kubernetes.io/selected-node: n1}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 100Mi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: redis
  labels: {app: redis}
spec:
  replicas: 1
  # Two processes must not write to one log.
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: redis}
  template:
    metadata:
      labels: {app: redis}
    spec:
      containers:
        - name: redis
          image: xebec.local/redis:1
          imagePullPolicy: IfNotPresent
          args: ["--dir", "/data", "--appendonly", "yes", "--appendfsync", "always", "--requirepass", "$(REDIS_PASSWORD)"]
          env:
            - name: REDIS_PASSWORD
              valueFrom:
                secretKeyRef: {name: redis, key: password}
          ports:
            - {name: redis, containerPort: 6379}
          readinessProbe:
            tcpSocket: {port: redis}
            periodSeconds: 2
          resources:
            requests: {cpu: 50m, memory: 32Mi}
            limits: {memory: 128Mi}
          volumeMounts:
            - {name: data, mountPath: /data}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: redis}
