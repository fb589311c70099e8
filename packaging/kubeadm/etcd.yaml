# A static pod that replaces kubeadm's /etc/kubernetes/manifests/etcd.yaml. It keeps the pod's
# name, labels, certificates and data directory, by which kubeadm and the API server find etcd.
# Replace the four values between @ signs; docs/kubernetes.md has the procedure.
# On a node with an IPv6 address, the API server connects to ::1, so also replace 127.0.0.1.
apiVersion: v1
kind: Pod
metadata:
  name: etcd
  namespace: kube-system
  labels: {component: etcd, tier: control-plane}
  annotations:
    kubeadm.kubernetes.io/etcd.advertise-client-urls: https://@ADDRESS@:2379
spec:
  hostNetwork: true
  priority: 2000001000
  priorityClassName: system-node-critical
  terminationGracePeriodSeconds: 60
  securityContext:
    # kubeadm's keys and data belong to root.
    runAsUser: 0
    runAsGroup: 0
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: etcd
      image: "@IMAGE@"
      imagePullPolicy: IfNotPresent
      command:
        - /usr/local/bin/chorad
        - --name=@NAME@
        - --data-dir=/var/lib/etcd
        - --initial-cluster=@CLUSTER@
        - --initial-advertise-peer-urls=https://@ADDRESS@:2380
        - --listen-peer-urls=https://@ADDRESS@:2380
        - --advertise-client-urls=https://@ADDRESS@:2379
        - --listen-client-urls=https://127.0.0.1:2379,https://@ADDRESS@:2379
        - --listen-metrics-urls=http://127.0.0.1:2381
        - --cert-file=/etc/kubernetes/pki/etcd/server.crt
        - --key-file=/etc/kubernetes/pki/etcd/server.key
        - --trusted-ca-file=/etc/kubernetes/pki/etcd/ca.crt
        - --client-cert-auth=true
        - --peer-cert-file=/etc/kubernetes/pki/etcd/peer.crt
        - --peer-key-file=/etc/kubernetes/pki/etcd/peer.key
        - --peer-trusted-ca-file=/etc/kubernetes/pki/etcd/ca.crt
        - --peer-client-cert-auth=true
        # Twice the default, because the same data can take more space than in etcd.
        - --quota-backend-bytes=4294967296
        - --watch-progress-notify-interval=5s
        # A member without data then exits. To create a new cluster, remove this flag.
        - --initial-cluster-state=existing
        - --bootstrap-require-all
      resources:
        requests: {cpu: 100m, memory: 100Mi}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        # A hardened host gives /var/lib/etcd to the user etcd.
        capabilities: {drop: [ALL], add: [DAC_OVERRIDE]}
      # An hour, because the first startup imports etcd's database.
      startupProbe:
        httpGet: {host: "127.0.0.1", path: /livez, port: 2381}
        periodSeconds: 5
        timeoutSeconds: 15
        failureThreshold: 720
      livenessProbe:
        httpGet: {host: "127.0.0.1", path: /livez, port: 2381}
        periodSeconds: 10
        timeoutSeconds: 15
        failureThreshold: 8
      readinessProbe:
        httpGet: {host: "127.0.0.1", path: /readyz, port: 2381}
        periodSeconds: 1
        timeoutSeconds: 15
        failureThreshold: 3
      volumeMounts:
        - {name: etcd-data, mountPath: /var/lib/etcd}
        - {name: etcd-certs, mountPath: /etc/kubernetes/pki/etcd, readOnly: true}
  volumes:
    - name: etcd-data
      hostPath: {path: /var/lib/etcd, type: DirectoryOrCreate}
    - name: etcd-certs
      hostPath: {path: /etc/kubernetes/pki/etcd, type: Directory}
