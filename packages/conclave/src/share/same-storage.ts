/** Finds out whether the URL of a process leads to the storage of the peer in its directory, although that has another URL (U22). */
import type { Call } from '@conclave/core'
import { IdentityCheck, overdueMs } from '@conclave/core/internal'
import { machineClock, sleep } from '@conclave/runtime'
import { usingLocation } from '../archive/using-archive.ts'
import { routeOf } from '../archive/origin.ts'
import type { ArchiveLocation } from '../archive/url/archive-options.ts'

const pollMs = 500

/** Returns why it does not, or `undefined` if a fresh write of the leader appears there, or a move has declared it. */
export function doubtAboutStorage(
  location: ArchiveLocation,
  runningEnsembleId: () => Promise<number>,
  call: Call,
): Promise<string | undefined> {
  const untilMs = machineClock.nowMs() + overdueMs
  return usingLocation('the check of this URL', location, call, async (archive) => {
    const check = new IdentityCheck(
      { route: routeOf(location) },
      location.place.type === 'postgres',
    )
    for (;;) {
      const reading = check.screen(await archive.readHead())
      if (reading.head === null) return 'no service has begun at the URL of this process'
      const { head, withheld } = reading
      if (head.movedTo !== undefined) return `the service has been moved to ${head.movedTo.label}`
      if (head.lineage.at(-1) !== (await runningEnsembleId()))
        return 'another service uses the URL of this process'
      if (withheld === undefined) return undefined
      if (machineClock.nowMs() >= untilMs)
        return 'that peer does not write to the URL of this process, which may be a copy'
      await sleep(pollMs)
    }
  })
}
