/** A session store of `@fastify/session` on Redis. */
import type { SessionStore } from '@fastify/session'
import type { Redis } from 'ioredis'

/** It has one command for each call, as connect-redis has. So its `compareAndSet` compares nothing. */
export function redisSessionStore(redis: Redis): SessionStore {
  const set: SessionStore['set'] = (id, session, done) =>
    void redis.set(`sessions/${id}`, JSON.stringify(session), 'EX', 3_600, done)
  return {
    get: (id, done) =>
      void redis.get(`sessions/${id}`, (error, text) =>
        done(error, text ? (JSON.parse(text) as never) : null),
      ),
    set,
    compareAndSet: (id, _generation, session, done) => set(id, session, done),
    destroy: (id, done) => void redis.del(`sessions/${id}`, done),
  }
}
