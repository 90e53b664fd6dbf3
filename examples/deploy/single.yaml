# One replica of service.mjs, without a volume: a bucket keeps its data. To deploy it, write
# BACKUP=s3://bucket/shop into backup.env, with AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY unless the pods
# have a role (docs/production/bucket.md), and run:
#   kubectl create secret generic shop-backup --from-env-file=backup.env
#   kubectl apply --filename single.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
  labels: { app: shop }
spec:
  replicas: 1
  # A new pod is not ready until the old one has stopped, so a rolling update would never end.
  strategy: { type: Recreate }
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
            - { name: ENSEMBLE, value: standalone }
            # Named here, so that the pod does not start without it.
            - name: BACKUP
              valueFrom:
                secretKeyRef: { name: shop-backup, key: BACKUP }
          # The bucket's credentials.
          envFrom:
            - secretRef: { name: shop-backup }
          ports:
            - { name: probes, containerPort: 8080 }
          # The port opens when the peer has read its directory.
          startupProbe:
            httpGet: { path: /livez, port: probes }
            periodSeconds: 2
            failureThreshold: 60
          # Passes while the pod waits for the bucket, or restores it.
          livenessProbe:
            httpGet: { path: /livez, port: probes }
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /readyz, port: probes }
            periodSeconds: 2
            timeoutSeconds: 2
          # For 100 MiB of data in 100,000 znodes, a restore, and 100 MiB for your own code: docs/production/sizing.md#memory.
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
