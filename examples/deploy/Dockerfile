# Runs `conclave serve`, or with the command `node service.mjs` a service that embeds a peer. Build it in a project that
# has these files, and has installed Conclave from a tarball in its folder. See docs/production/kubernetes.md.
# For a bucket at s3://, the project also needs the package @aws-sdk/client-s3, and for postgres:// the package pg.
FROM node:26-slim
# Process 1 ignores a signal that comes before it has a listener. Behind an init, such a signal ends the start.
RUN apt-get update && apt-get install --yes --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
WORKDIR /app
# package-lock.json refers to the tarball, so npm ci needs it.
COPY package*.json *.tgz ./
RUN npm ci --omit=dev
COPY start-peer.sh *.mjs ./
RUN mkdir /data && chown node:node /data
USER node
VOLUME /data
ENTRYPOINT ["tini", "--"]
CMD ["sh", "start-peer.sh"]
