# Five pods run a server with a confman::node. The three listed ones are members, and the others are readers.
apiVersion: v1
kind: Service
metadata: {name: billing}
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # Members must find each other before they are ready.
  selector: {app: billing}
  ports: [{name: confman, port: 7401}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: billing}
spec:
  serviceName: billing
  replicas: 5
  podManagementPolicy: Parallel  # A new cluster has no values until all members run.
  selector: {matchLabels: {app: billing}}
  template:
    metadata: {labels: {app: billing}}
    spec:
      terminationGracePeriodSeconds: 30
      securityContext: {runAsNonRoot: true, runAsUser: 10000, fsGroup: 10000}
      affinity:
        podAntiAffinity:  # The loss of one machine must not cost two members. Each pod needs a machine.
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector: {matchLabels: {app: billing}}
              topologyKey: kubernetes.io/hostname
      containers:
        - name: billing
          image: billing:1.0
          env:
            - {name: CONFMAN_MEMBERS, value: "billing-0.billing,billing-1.billing,billing-2.billing"}
            - {name: CONFMAN_DIRECTORY, value: /data/confman}
            - {name: CONFMAN_SECRET_FILE, value: /run/confman/secret}
            - {name: CONFMAN_LISTEN, value: "0.0.0.0:7401"}  # Readers ignore it.
          ports: [{name: confman, containerPort: 7401}, {name: http, containerPort: 8080}]
          # Your server answers /ready with node.ready(). It answers /alive without asking the node, because a
          # restart does not bring a majority back.
          startupProbe: {httpGet: {path: /alive, port: http}, periodSeconds: 2, failureThreshold: 60}
          livenessProbe: {httpGet: {path: /alive, port: http}, periodSeconds: 10}
          readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 2}
          volumeMounts: [{name: data, mountPath: /data}, {name: secret, mountPath: /run/confman}]
      # confman secret | kubectl create secret generic billing --from-file=secret=/dev/stdin
      volumes: [{name: secret, secret: {secretName: billing}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: billing}
spec:
  maxUnavailable: 1  # Two evicted members would cost the majority.
  selector: {matchLabels: {app: billing}}
