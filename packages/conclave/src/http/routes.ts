/**
 * The handlers of the admin HTTP routes: health probes, the commands of ZooKeeper's AdminServer, the backup download,
 * and JSON for the CLI.
 *
 * - `/livez` does not depend on a quorum, because restarting every peer would make an outage worse. `/readyz` fails
 *   until the peer has been ready once, so that a rolling update waits for it.
 * - If a backup fails midway, the connection is destroyed, so that no client mistakes it for complete.
 * - Zxids and session ids are strings, because some JSON parsers round large numbers.
 */
import type { IncomingMessage } from 'node:http'
import { pipeline } from 'node:stream/promises'
import { CoordinationError, formatZxid } from '@conclave/core'
import { adminCommands, isWritingCommand } from '@conclave/zookeeper'
import { flagOption, type Bag } from '@conclave/runtime'
import { addressOption } from '../options/discovery-options.ts'
import { minEpochOption } from '../options/min-token.ts'
import type { Status } from '../peer/api/peer.ts'
import type { Recover } from '../peer/opening/store-replacement.ts'
import { json, jsonBody, text, type Answer, type RouteRequest } from './exchange.ts'

/**
 * The liveness probe. Succeeds if the event loops of the application and the peer respond, and the peer has not failed.
 */
export async function live({ peer }: RouteRequest): Promise<Answer> {
  const { hasFailed, reason } = await peer.inspect({ about: 'health' })
  return hasFailed ? text(503, reason) : text(200, 'ok')
}

/** The readiness probe. Fails until the peer has been ready once, and during shutdown. The body says why. */
export async function ready({ peer }: RouteRequest): Promise<Answer> {
  const { isReady, reason } = await peer.inspect({ about: 'health' })
  return isReady ? text(200, 'ok') : text(503, reason)
}

/** Returns links to all commands, as ZooKeeper does. They are relative, because a framework may add a prefix. */
export function listCommands({ path }: RouteRequest): Answer {
  const folder = path.endsWith('/') ? '' : 'commands/'
  const links = adminCommands.map((name) => `<a href="${folder}${name}">${name}</a>\n<br/>\n`)
  return { status: 200, type: 'text/html; charset=utf-8', body: links.join('') }
}

/** Runs a command. An unknown one has status 200 and an `error`, as in ZooKeeper. */
export async function runCommand(
  { peer, isWritable }: RouteRequest,
  name: string,
): Promise<Answer> {
  if (isWritingCommand(name) && !isWritable) {
    const error = 'This command is refused: the handler is not writable'
    return json({ command: name, error }, 403)
  }
  return json(await peer.inspect({ about: 'command', name }))
}

const backupType = 'application/octet-stream'

/**
 * Streams `peer.backup()` with backpressure. Returns a response only if nothing is streamed. Reads the first chunk
 * before it sends the headers, so that an early failure still gets an error status.
 */
export async function sendBackup({
  peer,
  request,
  response,
}: RouteRequest): Promise<Answer | undefined> {
  if (request.method === 'HEAD') return { status: 200, type: backupType, body: '' }
  if (request.httpVersionMajor === 1 && request.httpVersionMinor === 0) {
    return text(505, 'use HTTP/1.1: before it, a client cannot know whether a backup is complete')
  }
  const leaving = new AbortController()
  response.once('close', () => leaving.abort())
  const pieces = peer.backup({ signal: leaving.signal })[Symbol.asyncIterator]()
  try {
    let piece = await pieces.next()
    response.writeHead(200, { 'content-type': backupType, 'cache-control': 'no-store' })
    await pipeline(async function* () {
      for (; piece.done !== true; piece = await pieces.next()) yield piece.value
    }, response)
    return undefined
  } finally {
    await pieces.return?.()
  }
}

/** Answers with the `Status` of the peer. */
export async function showStatus({ peer }: RouteRequest): Promise<Answer> {
  return json(shown(await peer.inspect({ about: 'status' })))
}

function shown(status: Status): object {
  const { lastLogged, lastCommitted, lastApplied, configurationZxid } = status
  return {
    ...status,
    lastLogged: formatZxid(lastLogged),
    lastCommitted: formatZxid(lastCommitted),
    lastApplied: formatZxid(lastApplied),
    configurationZxid: formatZxid(configurationZxid),
  }
}

/** Answers with all sessions of the ensemble. */
export async function showSessions({ peer }: RouteRequest): Promise<Answer> {
  return json({ sessions: await peer.inspect({ about: 'sessions' }) })
}

/** Lets another peer lead, and answers with the status after that. */
export async function handOver({ peer, request }: RouteRequest): Promise<Answer> {
  await peer.handOver(await jsonBody(request))
  return json(shown(await peer.inspect({ about: 'status' })))
}

/** Changes the members. The body has the options of `peer.reconfigure()`. */
export async function changeMembers({ peer, request }: RouteRequest): Promise<Answer> {
  return json(await peer.reconfigure(await jsonBody(request)))
}

/** Recovers the peer. The body has `minToken` and `force` as for `recover`, and further `addresses` to ask. */
export async function recoverRunning(request: IncomingMessage, recover: Recover): Promise<Answer> {
  const { minToken, force, addresses = [] } = (await jsonBody(request)) as Bag
  return json(
    await recover({
      minEpoch: minEpochOption(minToken),
      force: flagOption(force, 'force'),
      addresses: [addresses].flat().map((one) => addressOption(one, 'addresses')),
    }),
  )
}

/** Answers a query of a process that shares the peer: see share/shared-inspection.ts. Zxids are numbers here. */
export async function answerSharer({ peer, request, response }: RouteRequest): Promise<Answer> {
  const leaving = new AbortController()
  response.once('close', () => leaving.abort())
  const { about, name, path } = (await jsonBody(request)) as Record<string, unknown>
  switch (about) {
    case 'ready':
      // Suppress wait reports here, because the requesting process makes its own.
      await peer.ready({ signal: leaving.signal, onWait: () => undefined })
      return json(await peer.inspect({ about: 'status' }))
    case 'metrics': {
      const { id, values } = await peer.inspect({ about })
      return json({ id, values: [...values] })
    }
    case 'command':
      return json(await peer.inspect({ about, name: String(name) }))
    case 'znode':
      return json(await peer.inspect({ about, path: String(path) }))
    case 'health':
    case 'status':
    case 'sessions':
      return json(await peer.inspect({ about }))
    default:
      throw new CoordinationError(
        'UNIMPLEMENTED',
        `this version of the peer has no query about ${JSON.stringify(about)}`,
      )
  }
}
