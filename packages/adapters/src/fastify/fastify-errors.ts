/**
 * Keeps the messages of Conclave's errors from visitors: they name the shared storage, keys and the holders of locks.
 * Unlike Express and NestJS, Fastify sends the message of an unhandled error in production too.
 */
import { CoordinationError } from '@conclave/core'
import { runsInDevelopment } from 'conclave/internal-host'
import type { FastifyInstance } from 'fastify'

const publicMessage = 'The request has failed'

/** Changes only the response, so error handlers and the logger get the whole error. */
export function hideErrorMessages(fastify: FastifyInstance): void {
  const messages = new WeakMap<object, string>()
  fastify.addHook('onError', (request, _reply, error, done) => {
    if (error instanceof CoordinationError) messages.set(request, error.message)
    done()
  })
  fastify.addHook('onSend', (request, { statusCode }, payload, done) => {
    const message = statusCode >= 500 ? messages.get(request) : undefined
    if (message === undefined || typeof payload !== 'string') return done(null, payload)
    done(null, payload.replace(JSON.stringify(message), JSON.stringify(publicMessage)))
  })
}

/**
 * Returns the error for a failed save of a session. \@fastify/session saves again for each error response, and Fastify sends
 * the last of those errors past all hooks. So outside development, only its `cause` has the whole message.
 */
export function publicError(error: unknown, peer: unknown): unknown {
  if (!(error instanceof CoordinationError) || runsInDevelopment(peer)) return error
  return Object.assign(new CoordinationError(error.code, publicMessage, { cause: error }), error)
}
