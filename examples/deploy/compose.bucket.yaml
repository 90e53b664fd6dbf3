# Any number of replicas of service.mjs. They find each other in a bucket, which also keeps their data. Write into shop.env:
#   ENSEMBLE=s3://bucket/shop
#   SECRET=the output of `openssl rand -hex 32`
# Add AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (docs/production/bucket.md), and run:
#   docker compose --file compose.bucket.yaml up --build --detach --wait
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
    env_file: shop.env
    healthcheck:
      test:
        - CMD
        - node
        - -e
        - "fetch('http://127.0.0.1:8080/readyz').then(({ ok }) => process.exit(ok ? 0 : 1))"
      interval: 5s
      timeout: 3s
      start_period: 60s
