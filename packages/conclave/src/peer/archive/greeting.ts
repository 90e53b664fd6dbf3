/**
 * Finds out whether the members that an inherited head has named still serve, perhaps on the original of a copied database (U16).
 * It connects as a client, which announces nothing, so they never learn of this peer.
 */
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
    // Another secret would only cause warnings there.
    if (secret !== null && !fingerprintsFor(service).some((one) => owners.includes(one)))
      return false
    const prober = new Prober({ tls, clock, ...(secret && { secret }) })
    const answers = members.flatMap(({ directoryId, addresses }) =>
      addresses.map(async (address) => {
        const entry = await prober.enter(address)
        if ('code' in entry) return false
        entry.socket?.destroy()
        return entry.announcement.directoryId === directoryId && entry.announcement.leader !== 0
      }),
    )
    return new Promise<boolean>((resolve) => {
      const cancel = clock.after(answerMs, () => resolve(false))
      for (const answer of answers) void answer.then((serves) => serves && resolve(true))
      void Promise.all(answers).then((all) => {
        cancel()
        resolve(all.includes(true))
      })
    }).finally(() => prober.close())
  }
}
