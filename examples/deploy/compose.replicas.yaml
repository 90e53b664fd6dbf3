# Identical replicas of service.mjs on one machine, with DNS and volumes: docs/deployments/volumes.md.
#   echo "SECRET=$(openssl rand -hex 32)" > .env
#   docker compose --file compose.replicas.yaml up --build --detach --wait --scale shop=3
services:
  shop:
    build: .
    command: [node, service.mjs]
    restart: unless-stopped
    # close() takes at most 28 s.
    stop_grace_period: 30s
    deploy:
      replicas: 3
    environment:
      NODE_ENV: production
      # The name of a service resolves to all its running containers, healthy or not.
      # Each container keeps its volume, so nothing is lost, and any two of them can start again.
      ENSEMBLE: dns://shop:7000?volumes=true
      SECRET: ${SECRET:?put SECRET into .env}
      # Optional, from .env. With a URL such as s3://bucket/shop, the data also outlives the volumes: docs/production/bucket.md.
      BACKUP:
      AWS_REGION:
      AWS_ACCESS_KEY_ID:
      AWS_SECRET_ACCESS_KEY:
    # Without a name, so that each container gets its own. All replicas would share a named volume.
    volumes: [/data]
    healthcheck:
      test:
        - CMD
        - node
        - -e
        - "fetch('http://127.0.0.1:8080/readyz').then(({ ok }) => process.exit(ok ? 0 : 1))"
      interval: 5s
      timeout: 3s
      start_period: 60s
