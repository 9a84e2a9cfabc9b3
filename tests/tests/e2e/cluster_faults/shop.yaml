# The application that runs under the faults. WITNESS_DIR is a folder that no fault touches.
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: default-deny}
spec: {podSelector: {}, policyTypes: [Ingress]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec:
  podSelector: {matchLabels: {app: web}}
  ingress: [{ports: [{port: 8080}]}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: db}
spec:
  podSelector: {matchLabels: {app: db}}
  ingress: [{from: [{podSelector: {matchLabels: {app: web}}}]}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 8080, nodePort: 30080}]}
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec: {clusterIP: 10.43.0.54, selector: {app: db}, ports: [{port: 5432}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec:
  rules:
    - host: shop.test
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 8080}}}}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: web}}}
      containers:
        - name: main
          image: xebec.local/busybox:1
          command: [httpd, -f, -p, "8080", -h, /www]
          livenessProbe: {exec: {command: ["true"]}, periodSeconds: 3, timeoutSeconds: 20, failureThreshold: 2}
---
# The database confirms a row to the witness once it is on disk. At each start it reports how many rows it finds.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: witness, hostPath: {path: WITNESS_DIR}}]
      containers:
        - name: main
          image: xebec.local/busybox:1
          env: [{name: DATABASE_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]
          volumeMounts: [{name: data, mountPath: /data}, {name: witness, mountPath: /witness}]
          args:
            - -ec
            - |
              touch /data/rows
              rows=$(awk '$1 + 0 == NR' /data/rows | wc -l)
              echo "found $rows $EPOCHREALTIME" >>/witness/rows
              httpd -f -p 5432 -h /www &
              while sleep 0.5; do
                # Rows of eight bytes never span two blocks, so a full disk cuts none.
                printf '%7d\n' $((rows + 1)) >>/data/rows || continue
                sync /data/rows
                echo "confirmed $((++rows)) $EPOCHREALTIME" >>/witness/rows
              done
---
# No policy lets these pods reach the database. They have no claim that would tie them to a node.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: stranger}
spec:
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: stranger}}
  template:
    metadata: {labels: {app: stranger}}
    spec:
      terminationGracePeriodSeconds: 1
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: stranger}}}
      containers: [{name: main, image: "xebec.local/busybox:1", command: [sleep, "3600"]}]
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: report}
spec:
  schedule: "* * * * *"
  # A Job that a fault leaves hanging then holds up all later ones.
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          volumes: [{name: witness, hostPath: {path: WITNESS_DIR}}]
          containers:
            - name: main
              image: xebec.local/busybox:1
              args: [-c, "hostname >>/witness/reports"]
              volumeMounts: [{name: witness, mountPath: /witness}]
