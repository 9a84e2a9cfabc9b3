# Requests that no node has room for.
#
# $ xctl why pod/giant
# Pod giant has been Pending for <age>: it requests 1000 CPUs, but <node> has <free> of <all> free; write cpu: 1000m if
# you meant millicores. Lower its total requests to at most <all> CPUs, or add a larger node.
apiVersion: v1
kind: Pod
metadata: {name: giant}
spec:
  containers:
    - name: giant
      image: xebec.local/busybox:1
      resources:
        requests: {cpu: 1000, memory: 16Mi}
