/** Decides who may see the dashboard: whoever `authorize` admits, and without it only a developer at this machine. */
import type { IncomingMessage } from 'node:http'
import { messageOf } from '@conclave/core/internal'
import { badOption, warn } from '@conclave/runtime'
import { isFromThisMachine, runsInDevelopment } from 'conclave/internal-host'

type Incoming = IncomingMessage | Request

/** Returns why a request is refused, or `undefined` if it is admitted. Never rejects. */
export type Gate = (request: Incoming) => Promise<string | undefined>

const remedy =
  'To admit others, pass authorize to dashboard(): a function that gets the request, and returns true for an administrator.'

/** Returns the gate for the option `authorize`. Throws `BAD_OPTION`. */
export function gateOption(authorize: unknown, peer: unknown): Gate {
  if (authorize === undefined) return async (request) => refusalByDefault(request, peer)
  if (typeof authorize !== 'function')
    throw badOption('authorize', authorize, 'expected a function that gets the request')
  const decide = authorize as (request: Incoming) => unknown
  let hasWarned = false
  return async (request) => {
    try {
      // Only `true` counts: the response of a redirect to the login is truthy too.
      if ((await decide(request)) === true) return undefined
    } catch (error) {
      const message = `the dashboard has refused a request, because authorize has thrown: ${messageOf(error)}`
      if (!hasWarned) warn('CONCLAVE_AUTHORIZE_FAILED', message)
      hasWarned = true
    }
    return 'You may not see this page: authorize has not returned true.'
  }
}

function refusalByDefault(request: Incoming, peer: unknown): string | undefined {
  if (!runsInDevelopment(peer))
    return `This page answers only in development: without ENSEMBLE, or with NODE_ENV=development. ${remedy}`
  // Such a request has only headers, and its sender chooses those.
  if (!('socket' in request))
    return `A Request does not say where it comes from, so this page answers nobody. ${remedy}`
  if (isFromThisMachine(request)) return undefined
  return `This page answers only a browser on this machine, at localhost and without a proxy. ${remedy}`
}
