# Three peers, each on another node. Before you apply this file, create the secret. jaas.conf lists the users of
# clients (docs/zookeeper/sasl-and-acls.md, which also says when they need TLS):
#   kubectl create secret generic conclave --from-literal=conclave="$(openssl rand -hex 32)" --from-file=jaas.conf
apiVersion: v1
kind: Service
metadata:
  name: conclave-peers
  labels: { app: conclave }
spec:
  clusterIP: None
  # Peers become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector: { app: conclave }
  ports:
    - { name: peers, port: 2888 }
---
# For clients of ZooKeeper and for connect(): only peers that are ready.
apiVersion: v1
kind: Service
metadata:
  name: conclave
  labels: { app: conclave }
spec:
  selector: { app: conclave }
  ports:
    - { name: clients, port: 2181 }
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: conclave
  labels: { app: conclave }
data:
  zoo.cfg: |
    dataDir=/data
    clientPort=2181
    clientPortAddress=0.0.0.0
    java.security.auth.login.config=/run/secrets/jaas.conf
    sessionRequireClientSASLAuth=true
    quorumListenOnAllIPs=true
    # For the probes. Without the address, only the pod itself can connect.
    admin.serverPort=8080
    admin.serverAddress=0.0.0.0
    server.1=conclave-0.conclave-peers:2888:3888
    server.2=conclave-1.conclave-peers:2888:3888
    server.3=conclave-2.conclave-peers:2888:3888
---
# No pod may reach the admin port: probes come from the node, which a policy never blocks. To read /metrics, add a rule
# for your monitoring.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: conclave
spec:
  podSelector:
    matchLabels: { app: conclave }
  ingress:
    - ports: [{ port: clients }]
    - ports: [{ port: peers }]
      from:
        - podSelector:
            matchLabels: { app: conclave }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: conclave
spec:
  maxUnavailable: 1
  # Otherwise pods that crash at every start block a drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app: conclave }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: conclave
  labels: { app: conclave }
spec:
  serviceName: conclave-peers
  replicas: 3
  # The default, OrderedReady, starts the second pod when the first is ready, which needs the others.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: conclave }
  template:
    metadata:
      labels: { app: conclave }
    spec:
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: conclave }
      containers:
        - name: peer
          image: conclave:0.13.0
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          ports:
            - { name: peers, containerPort: 2888 }
            - { name: clients, containerPort: 2181 }
            - { name: admin, containerPort: 8080 }
          # Never asks for a quorum: without one, restarts would only make it worse.
          livenessProbe:
            httpGet: { path: /livez, port: admin }
            # Loading a large snapshot takes long. The port opens after it.
            initialDelaySeconds: 60
            timeoutSeconds: 5
          # The rolling update waits for it.
          readinessProbe:
            httpGet: { path: /readyz, port: admin }
            periodSeconds: 2
            timeoutSeconds: 2
          # For 100 MiB of data in 100,000 znodes, a recovery, and 100 MiB for your own code: docs/production/sizing.md#memory.
          # The request equals the limit, because a node that runs short evicts the pods above their request.
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 512Mi }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: configuration, mountPath: /etc/conclave }
            - { name: secret, mountPath: /run/secrets/conclave, subPath: conclave }
            - { name: secret, mountPath: /run/secrets/jaas.conf, subPath: jaas.conf }
      volumes:
        - name: configuration
          configMap: { name: conclave }
        - name: secret
          secret: { secretName: conclave }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 1Gi }
