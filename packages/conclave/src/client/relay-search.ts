/** Connects a client to the relay of any replica, for direct channels. That connection is independent of its session's. */
import { socketStream, type RelayAccess } from '@conclave/net'
import { onAbort, realClock } from '@conclave/runtime'
import { ClientRoute } from './client-route.ts'
import { KnownReplicas } from './known-replicas.ts'
import { ReplicaSearch, type SearchOptions } from './replica-search.ts'

/** A search ends after this long, so that its reasons reach the calls that wait. The next one begins at once. */
const searchMs = 6_000

/** `ofSession` supplies addresses even while the shared storage or DNS is down. */
export function serviceRelayAccess(options: SearchOptions, ofSession: KnownReplicas): RelayAccess {
  const known = new KnownReplicas(options.discovery.name)
  const route = new ClientRoute()
  const dial: RelayAccess['dial'] = (signal) =>
    new Promise((resolve, reject) => {
      const end = (): void => {
        for (const cancel of cancels) cancel()
        search.end()
      }
      const fail = (error: Error): void => {
        end()
        reject(error)
      }
      const giveUp = (): void => fail(new Error(search.reasons.map(({ text }) => text).join('; ')))
      const cancels = [onAbort(signal, giveUp), realClock.after(searchMs, giveUp)]
      if (ofSession.all.length > 0) known.listed = ofSession.all
      known.needsTunnel = ofSession.needsTunnel
      const search = new ReplicaSearch({ ...options, route, isForRelay: true }, known, {
        onFound: ({ socket }) => {
          end()
          resolve(socketStream(socket))
        },
        onRefused: fail,
      })
    })
  return { clock: realClock, dial }
}
