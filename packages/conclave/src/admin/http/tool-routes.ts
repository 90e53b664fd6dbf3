/** JSON for our own command line. Zxids and session ids are strings: some readers of JSON round long numbers. */
import { CoordinationError, formatZxid } from '@conclave/core'
import type { Status } from '../../peer/peer.ts'
import { json, type Answer } from './answers.ts'
import type { Asked } from './asked.ts'
import { jsonBody } from './json-body.ts'

/** Answers with the `Status` of the peer. */
export async function showStatus({ peer }: Asked): Promise<Answer> {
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
export async function showSessions({ peer }: Asked): Promise<Answer> {
  return json({ sessions: await peer.inspect({ about: 'sessions' }) })
}

/** Lets another peer lead, and answers with the status after that. */
export async function handOver({ peer, request }: Asked): Promise<Answer> {
  await peer.handOver(await jsonBody(request))
  return json(shown(await peer.inspect({ about: 'status' })))
}

/** Changes the members. The body has the options of `peer.reconfigure()`. */
export async function changeMembers({ peer, request }: Asked): Promise<Answer> {
  return json(await peer.reconfigure(await jsonBody(request)))
}

/** Answers an inquiry of a process that shares the peer: see peer/sharing/shared-inspection.ts. Zxids are numbers here. */
export async function answerSharer({ peer, request, response }: Asked): Promise<Answer> {
  const leaving = new AbortController()
  response.once('close', () => leaving.abort())
  const { about, name } = (await jsonBody(request)) as Record<string, unknown>
  switch (about) {
    case 'ready':
      // The process that asks reports its wait.
      await peer.ready({ signal: leaving.signal, onWait: () => undefined })
      return json(await peer.inspect({ about: 'status' }))
    case 'metrics': {
      const { id, values } = await peer.inspect({ about })
      return json({ id, values: [...values] })
    }
    case 'command':
      return json(await peer.inspect({ about, name: String(name) }))
    case 'health':
    case 'status':
    case 'sessions':
      return json(await peer.inspect({ about }))
    default:
      throw new CoordinationError(
        'UNIMPLEMENTED',
        `this version of the peer has no inquiry about ${JSON.stringify(about)}`,
      )
  }
}
