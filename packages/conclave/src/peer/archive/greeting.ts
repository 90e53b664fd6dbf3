/**
 * Asks the members that a head withholds for their state. They may still serve, perhaps on the original of a copy (U22).
 * It connects as a client, which announces nothing, so they never learn of this peer.
 */
import type { Announcement } from '@conclave/core/internal'
import { Prober } from '@conclave/net'
import type { Clock } from '@conclave/runtime'
import type { Protection } from '../../options/network-options.ts'
import type { ArchiveHost } from './archive-work.ts'
import { fingerprinter } from './fingerprints.ts'

/** Below the interval at which a peer that waits reads the head. */
const answerMs = 1_500

export function greeter({ tls, secret }: Protection, clock: Clock): ArchiveHost['greet'] {
  const fingerprintsFor = fingerprinter(secret ?? [])
  return async ({ service, profile }, members) => {
    const owners = profile?.fingerprints ?? []
    if (members.length === 0) return []
    // Another secret would only cause warnings there.
    if (secret !== null && !fingerprintsFor(service).some((one) => owners.includes(one))) return []
    const prober = new Prober({ tls, clock, ...(secret && { secret }) })
    const answers: Announcement[] = []
    return new Promise<readonly Announcement[]>((resolve) => {
      const cancel = clock.after(answerMs, () => resolve([...answers]))
      const finish = (): void => {
        cancel()
        resolve([...answers])
      }
      const greetings = members.flatMap(({ directoryId, addresses }) =>
        addresses.map(async (address) => {
          const entry = await prober.enter(address)
          if ('code' in entry) return
          entry.socket.destroy()
          const { announcement } = entry
          if (announcement.directoryId !== directoryId) return
          answers.push(announcement)
          // The leader speaks for all.
          if (announcement.leader !== 0 && announcement.leader === announcement.id) finish()
        }),
      )
      void Promise.all(greetings).then(finish)
    }).finally(() => prober.close())
  }
}
