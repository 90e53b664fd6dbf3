/** Brings a client that is connected through the database back to a direct connection, and until then warns once. */
import type { Socket } from 'node:net'
import { formatAddress } from '@conclave/core/internal'
import { Prober } from '@conclave/net'
import { realClock as clock, warn } from '@conclave/runtime'
import type { Protection } from '../options/network-options.ts'
import { ownEnvironment } from '../options/site.ts'
import type { KnownReplicas } from './known-replicas.ts'
import { obstacleOf } from './obstacles.ts'

/** A short script ends before the first check, and a new pod's network works by then. */
const checkMs = 8_000
let hasWarned = false

/** Ends `socket` once a replica would serve the client at its network address. The next search then begins with the addresses. */
export function watchForDirectRoute(
  socket: Socket,
  known: KnownReplicas,
  { tls, secret }: Protection,
): void {
  const prober = new Prober({
    tls,
    clock,
    environment: ownEnvironment(),
    ...(secret && { secret }),
  })
  const check = async (): Promise<void> => {
    const { candidates } = known
    const checks = Array.from(candidates.values(), async (address) => {
      const entry = await prober.enter(address)
      if ('code' in entry) return
      entry.socket.destroy()
      const isForeign = known.isForeign(address, entry.announcement)
      if (obstacleOf(entry, { address, isForeign, hasSecret: secret !== null })) return
      known.needsTunnel = false
      socket.destroy()
    })
    await Promise.all(checks)
    if (socket.destroyed) return
    warnOnce(Array.from(candidates.values(), formatAddress))
    cancel = clock.after(checkMs, () => void check())
  }
  let cancel = clock.after(checkMs, () => void check())
  socket.once('close', () => {
    cancel()
    prober.close()
  })
}

function warnOnce(addresses: readonly string[]): void {
  if (hasWarned) return
  hasWarned = true
  warn(
    'CONCLAVE_INDIRECT',
    `this client cannot reach a replica at ${addresses.join(', ')}, so it talks to one through the database. That is slower, and held locks end 8 s into an outage of the database. If your platform allows it, open that TCP port to this process; the direct connection then returns by itself`,
  )
}
