/** The rate limit of every server of rate-limit-servers.ts. That file has decorators, so only a bundle can load it. */
export const rate = { limit: 12, perMs: 600_000 }
