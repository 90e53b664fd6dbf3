/** A service with a peer and an app, which reports what they cost it. It also runs on released versions. */
import { open, type Peer } from 'conclave'
import { join, type App } from 'conclave/recipes'
import { answerRequests } from '../test/support/processes/ipc.ts'
import type { HostRequest } from './processes.ts'

export type GuestRequest =
  | HostRequest
  | { readonly type: 'usage' }
  | { readonly type: 'znodes' }
  /** Takes this many locks with distinct names, 32 at a time. */
  | { readonly type: 'locks'; readonly count: number }
  /** Sends this many callers at once through one lock, or through a semaphore of ten. */
  | { readonly type: 'waiters'; readonly count: number; readonly at: 'lock' | 'semaphore' }

/** Since the start of the process, for all its threads. */
export interface Usage {
  readonly cpuMs: number
  /** Voluntary context switches. */
  readonly wakeUps: number
  readonly mib: number
  readonly peakMib: number
}

let peer: Peer
let app: App
let nameCount = 0

const nextName = (): string => `invoice/${process.pid}-${(nameCount += 1)}`

answerRequests(async (request: GuestRequest): Promise<unknown> => {
  switch (request.type) {
    case 'open':
      peer = await open(request.options)
      app = await join(peer, '/shop')
      return app.lock(nextName(), () => 'ready')
    case 'role':
      return peer.role
    case 'usage':
      return usage()
    case 'znodes':
      return (await app.session()).countDescendants('/shop', { read: 'linearizable' })
    case 'locks': {
      const last = nameCount + request.count
      return times(32, async () => {
        while (nameCount < last) await app.lock(nextName(), () => 1)
      })
    }
    case 'waiters': {
      const name = nextName()
      return times(request.count, () =>
        request.at === 'lock' ? app.lock(name, () => 1) : app.semaphore(name, 10, () => 1),
      )
    }
  }
})

async function times(length: number, act: () => Promise<unknown>): Promise<void> {
  await Promise.all(Array.from({ length }, act))
}

function usage(): Usage {
  const { userCPUTime, systemCPUTime, voluntaryContextSwitches, maxRSS } = process.resourceUsage()
  return {
    cpuMs: (userCPUTime + systemCPUTime) / 1_000,
    wakeUps: voluntaryContextSwitches,
    mib: process.memoryUsage.rss() / 2 ** 20,
    peakMib: maxRSS / 1_024,
  }
}
