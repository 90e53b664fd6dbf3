/** One process of the `many-sessions` bench: a service with thousands of sessions on its peer. */
import { open, type Peer, type Session, type Watch } from 'conclave'
import { answerRequests } from '../test/support/processes/ipc.ts'
import type { HostRequest } from './processes.ts'

export type SessionsRequest =
  | HostRequest
  /** Opens sessions. Each one creates an ephemeral znode below `under`. */
  | {
      readonly type: 'sessions'
      readonly count: number
      readonly sessionTimeoutMs: number
      readonly under: string
    }
  /** Watches this many znodes below `under`, spread over the sessions. */
  | { readonly type: 'watches'; readonly count: number; readonly under: string }
  /** Sets a znode again and again until `stop`. */
  | { readonly type: 'load' }
  | { readonly type: 'stop' }

export interface ExpiryFigures {
  /** Sessions of this process that are no longer `connected`. */
  readonly lost: number
  /** Sessions of this process that were ever `suspended`. */
  readonly suspended: number
  /** Deletions that the watches have reported. */
  readonly reported: number
  /** Time from the first reported deletion to the last one. */
  readonly reportedWithinMs: number
  readonly writes: number
  readonly worstMs: number
}

let peer: Peer | undefined
const sessions: Session[] = []
const watches: Watch[] = []
const suspended = new Set<Session>()
const reportedAtMs: number[] = []
let isLoaded = false
let load: Promise<{ readonly writes: number; readonly worstMs: number }> | undefined

answerRequests(async (request: SessionsRequest): Promise<unknown> => {
  switch (request.type) {
    case 'open':
      peer = await open(request.options)
      await peer.ready({ timeoutMs: 60_000 })
      return 'ready'
    case 'role':
      return peer?.status().role
    case 'sessions':
      await openSessions(request.count, request.sessionTimeoutMs, request.under)
      return 'opened'
    case 'watches':
      for (let number = 0; number < request.count; number += 1) {
        const session = sessions[number % sessions.length]
        if (session === undefined) throw new Error('ask `sessions` first')
        follow(session.watch(`${request.under}/${String(number)}`))
      }
      return 'watching'
    case 'load':
      isLoaded = true
      load = write()
      return 'begun'
    case 'stop':
      isLoaded = false
      return figures(await load)
  }
})

async function openSessions(count: number, sessionTimeoutMs: number, under: string): Promise<void> {
  if (peer === undefined) throw new Error('ask `open` first')
  const host = peer
  let next = 0
  const opener = async (): Promise<void> => {
    while (next < count) {
      const number = next++
      const session = await host.session({ sessionTimeoutMs })
      session.on('state', (state) => {
        if (state === 'suspended') suspended.add(session)
      })
      await session.create(`${under}/${String(number)}`, '', { mode: 'ephemeral', parents: true })
      sessions.push(session)
    }
  }
  await Promise.all(Array.from({ length: 256 }, opener))
}

function follow(watch: Watch): void {
  watches.push(watch)
  const loop = async (): Promise<void> => {
    for await (const change of watch) {
      if (change.type === 'deleted') reportedAtMs.push(performance.now())
    }
  }
  // The loop fails when its session ends, which `lost` counts.
  loop().catch(() => undefined)
}

async function write(): Promise<{ readonly writes: number; readonly worstMs: number }> {
  const [session] = sessions
  if (session === undefined) throw new Error('ask `sessions` first')
  await session.create('/load')
  let writes = 0
  let worstMs = 0
  while (isLoaded) {
    const begun = performance.now()
    await session.set('/load', String(writes))
    worstMs = Math.max(worstMs, performance.now() - begun)
    writes += 1
  }
  return { writes, worstMs }
}

function figures(written: Awaited<typeof load>): ExpiryFigures {
  const lost = sessions.filter(({ state }) => state !== 'connected').length
  return {
    lost,
    suspended: suspended.size,
    reported: reportedAtMs.length,
    reportedWithinMs: (reportedAtMs.at(-1) ?? Number.NaN) - (reportedAtMs[0] ?? Number.NaN),
    writes: written?.writes ?? 0,
    worstMs: written?.worstMs ?? Number.NaN,
  }
}
