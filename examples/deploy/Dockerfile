# Runs `conclave serve`, or with the command `node service.mjs` a service that embeds a peer. Build it in a project that
# has these files, and has installed Conclave from a tarball in its folder. See docs/deploy.md.
FROM node:24-slim
WORKDIR /app
# package-lock.json refers to the tarball, so npm ci needs it.
COPY package*.json *.tgz ./
RUN npm ci --omit=dev
COPY start-peer.sh *.mjs ./
RUN mkdir /data && chown node:node /data
USER node
VOLUME /data
CMD ["sh", "start-peer.sh"]
