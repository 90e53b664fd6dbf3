# Any number of replicas of service.mjs. They find each other in a bucket, which also keeps their data. Write into shop.env:
#   ENSEMBLE=s3://bucket/shop
#   SECRET=the output of `openssl rand -hex 32`
# Add AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY unless the pods have a role (docs/production/bucket.md), and run:
#   kubectl create secret generic shop-env --from-env-file=shop.env
#   kubectl apply --filename kubernetes.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
  labels: { app: shop }
spec:
  # Any number works. Three or more continue through a crash without an outage.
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
      # One node that fails should not take a majority of the pods with it.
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
          image: conclave:0.13.0
          # Not `command`, which would replace the image's init.
          args: [node, service.mjs]
          # Conclave needs no writable place but /data. If your own code does, mount another emptyDir at /tmp.
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          env:
            - { name: NODE_ENV, value: production }
          # ENSEMBLE, SECRET and the bucket's credentials.
          envFrom:
            - secretRef: { name: shop-env }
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
          # The rollout waits for it, so a new pod has the data before an old one stops.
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
