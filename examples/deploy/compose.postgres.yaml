# Three replicas of service.mjs, and the PostgreSQL in which they find each other and keep their data (docs/production/postgres.md).
# The project needs the package pg. Write into .env, each with an output of `openssl rand -hex 32`:
#   POSTGRES_PASSWORD=…
#   SECRET=…
# Then run:
#   docker compose --file compose.postgres.yaml up --build --detach --wait
services:
  database:
    image: postgres:17
    restart: unless-stopped
    environment:
      POSTGRES_USER: shop
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?write it into .env}
    volumes:
      - database:/var/lib/postgresql/data
    healthcheck:
      # Over TCP, because the server that initializes the database listens only on a socket.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=shop]
      interval: 2s
      start_period: 60s

  shop:
    build: .
    command: [node, service.mjs]
    restart: unless-stopped
    # close() takes at most 28 s.
    stop_grace_period: 30s
    deploy:
      replicas: 3
    # Compose also stops the replicas first, so that their next start need not wait.
    depends_on:
      database:
        condition: service_healthy
    environment:
      NODE_ENV: production
      ENSEMBLE: postgres://shop:${POSTGRES_PASSWORD}@database/shop
      SECRET: ${SECRET:?write it into .env}
    healthcheck:
      test:
        - CMD
        - node
        - -e
        - "fetch('http://127.0.0.1:8080/readyz').then(({ ok }) => process.exit(ok ? 0 : 1))"
      interval: 5s
      timeout: 3s
      start_period: 60s

volumes:
  database:
