# A liveness probe on a port where nothing listens: the container is killed repeatedly.
#
# $ xctl why pod/clock
# Pod clock keeps restarting: its container clock is killed by its liveness probe (HTTP GET / on port 9090), which
# checks a port where nothing is listening; point the probe at the declared port 8080 (http) instead of 9090. The probe
# failed <n> times, most recently <age> ago: Get <address>: Connection refused (os error 111). Its container clock was
# restarted <n> times and last ran for <time>, ending <age> ago. The next restart is <in> <wait>.
apiVersion: v1
kind: Pod
metadata: {name: clock}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: clock
      image: xebec.local/busybox:1
      imagePullPolicy: IfNotPresent
      command: [/bin/busybox, httpd, -f, -p, "8080"]
      ports: [{name: http, containerPort: 8080}]
      livenessProbe:
        httpGet: {path: /, port: 9090}
        periodSeconds: 1
        failureThreshold: 2
