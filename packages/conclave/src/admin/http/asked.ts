/** What the routes get: the peer, and what the handler allows. */
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { MonitoredPeer } from '../../peer/inspection.ts'

export interface Asked {
  readonly peer: MonitoredPeer
  readonly isWritable: boolean
  readonly request: IncomingMessage
  /** For a route that sends its answer itself. */
  readonly response: ServerResponse
  /** The path in the URL, without the query. */
  readonly path: string
}
