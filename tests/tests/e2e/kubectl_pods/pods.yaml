# The pods for the tests of exec, attach, logs and port-forward.
apiVersion: v1
kind: Pod
metadata: {name: box, labels: {app: box}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: server
      image: xebec.local/busybox:1
      args: ["-c", "dd if=/dev/urandom of=/www/some bs=1M count=2 2>/dev/null && exec httpd -f -p 8080 -h /www"]
      ports: [{name: web, containerPort: 8080}]
      readinessProbe:
        httpGet: {path: /some, port: web}
        periodSeconds: 1
    - name: echo
      image: xebec.local/busybox:1
      args: ["-c", "while read line; do echo heard $line; done; sleep 100000"]
      stdin: true
---
apiVersion: v1
kind: Service
metadata: {name: box}
spec:
  selector: {app: box}
  ports: [{name: http, port: 80, targetPort: web}]
---
apiVersion: v1
kind: Pod
metadata: {name: prompt}
spec:
  terminationGracePeriodSeconds: 1
  restartPolicy: Never
  containers:
    - name: shell
      image: xebec.local/busybox:1
      stdin: true
      tty: true
---
apiVersion: v1
kind: Pod
metadata: {name: short}
spec:
  restartPolicy: Never
  containers:
    - name: short
      image: xebec.local/busybox:1
      args: ["-c", "echo first; read line; echo $line"]
      stdin: true
      stdinOnce: true
---
# Its container `main` fails once and then keeps running.
apiVersion: v1
kind: Pod
metadata: {name: talker, labels: {app: talker}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: main
      image: xebec.local/busybox:1
      args: ["-c", "test -e /state/run && echo run 2 && echo line 2 && exec sleep 100000; touch /state/run; echo run 1; exit 3"]
      volumeMounts: [{name: state, mountPath: /state}]
    - name: side
      image: xebec.local/busybox:1
      args: ["-c", "echo beside; exec sleep 100000"]
  volumes: [{name: state, emptyDir: {}}]
---
apiVersion: v1
kind: Pod
metadata: {name: nothing}
spec:
  containers: [{name: main, image: "xebec.local/none:1", imagePullPolicy: Never}]
---
apiVersion: v1
kind: Pod
metadata: {name: placeless}
spec:
  nodeSelector: {no: where}
  containers: [{name: main, image: "xebec.local/busybox:1"}]
