# Identical replicas of service.mjs that find each other by DNS, without volumes. Before you apply this file, create the secret:
#   kubectl create secret generic shop --from-literal=secret="$(openssl rand -hex 32)"
# The data ends with the last pod, unless it is kept in a bucket. For that, write
# BACKUP=s3://bucket/shop into backup.env, with AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY unless the pods
# have a role (docs/production/bucket.md), and run:
#   kubectl create secret generic shop-backup --from-env-file=backup.env
apiVersion: v1
kind: Service
metadata:
  name: shop-peers
  labels: { app: shop }
spec:
  clusterIP: None
  # Replicas become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector: { app: shop }
  ports:
    - { name: peers, port: 7000 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop
spec:
  maxUnavailable: 1
  # Otherwise pods that crash at every start block a drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app: shop }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
  labels: { app: shop }
spec:
  # Three survive a crash. Fewer survive only orderly stops.
  replicas: 3
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels: { app: shop }
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      # A node that fails takes the data of its pods with it.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: shop }
          # Counts only the pods of one revision. Otherwise a rollout spreads the new pods around the old ones, which then go.
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: shop
          image: conclave:0.12.0
          # Not `command`, which would replace the image's init.
          args: [node, service.mjs]
          # Conclave needs no writable place but /data. If your own code does, mount another emptyDir at /tmp.
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          env:
            - { name: NODE_ENV, value: production }
            # Voters are spread over zones. With the node as the zone, they are spread over nodes.
            - name: NODE_NAME
              valueFrom:
                fieldRef: { fieldPath: spec.nodeName }
            # Without volumes, a lost quorum starts again by itself. Without BACKUP, the last writes can be lost then.
            - { name: ENSEMBLE, value: 'dns://shop-peers:7000?volumes=false&zone=$(NODE_NAME)' }
            - name: SECRET
              valueFrom:
                secretKeyRef: { name: shop, key: secret }
          # BACKUP and its credentials. Once you use a bucket, remove `optional`, so that no pod starts without it.
          envFrom:
            - secretRef: { name: shop-backup, optional: true }
          ports:
            - { name: peers, containerPort: 7000 }
            - { name: probes, containerPort: 8080 }
          # The port opens when the peer has read its directory.
          startupProbe:
            httpGet: { path: /livez, port: probes }
            periodSeconds: 2
            failureThreshold: 60
          # Never asks for a quorum: without one, restarts would only make it worse.
          livenessProbe:
            httpGet: { path: /livez, port: probes }
            timeoutSeconds: 5
          # The rollout waits for it. Without it, a new pod has 25 s to start before the last old one goes.
          readinessProbe:
            httpGet: { path: /readyz, port: probes }
            periodSeconds: 2
            timeoutSeconds: 2
          # For 100 MiB of data in 100,000 znodes, a recovery, and 100 MiB for your own code: docs/production/sizing.md#memory.
          # The request equals the limit, because a node that runs short evicts the pods above their request.
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 512Mi }
          volumeMounts:
            - { name: data, mountPath: /data }
      volumes:
        # Survives a restart of the container, but not the end of the pod.
        - name: data
          emptyDir: {}
