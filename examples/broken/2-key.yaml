# A variable from a key that its ConfigMap does not have.
#
# $ xctl why pod/greeter
# Pod greeter cannot start its container greeter: its environment variable GREETING refers to the key greeting of the
# ConfigMap greeter, which only has greetings and language; change the key to greetings in the pod's manifest, or add
# greeting to the ConfigMap.
apiVersion: v1
kind: ConfigMap
metadata: {name: greeter}
data: {greetings: hello, language: en}
---
apiVersion: v1
kind: Pod
metadata: {name: greeter}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: greeter
      image: xebec.local/busybox:1
      imagePullPolicy: IfNotPresent
      command: [/bin/sh, -c, "echo $GREETING; sleep 100000"]
      env:
        - name: GREETING
          valueFrom: {configMapKeyRef: {name: greeter, key: greeting}}
