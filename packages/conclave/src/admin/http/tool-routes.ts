/** JSON for our own command line. Zxids and session ids are strings: some readers of JSON round long numbers. */
import { formatZxid } from '@conclave/core'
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
