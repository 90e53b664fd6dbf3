/**
 * Kills the process that owns something and starts it again at once. Another service must become the owner soon after
 * that start, and not after the session timeout of 10 s.
 */
import { nowMs } from '../../support/processes/waiting.ts'
import { EnsembleOfServices, statusOf, type Service } from './ensemble-of-services.ts'
import type { Program } from './programs.ts'

/** The longest time from the start of the killed process until there is another owner. */
const maxTakeoverMs = 1_500

export const takeover: Program = async (extent, say) => {
  const ensemble = await EnsembleOfServices.found()
  try {
    let owner = await ensemble.leader()
    for (let kill = 0; kill < extent.leaderKills; kill += 1) {
      const next = ensemble.services.find((service) => service !== owner) as Service
      const { startMs, openMs } = await losesOwner(owner, next, `/owner-${kill}`)
      say(`another owner ${startMs} ms after the start, ${openMs} ms after open()`)
      if (extent.checksTime && startMs > maxTakeoverMs) {
        throw new Error(`${startMs} ms, more than ${maxTakeoverMs}`)
      }
      owner = next
      await ensemble.ready()
    }
  } finally {
    await ensemble.end()
  }
}

/** The time until the next owner, since the start of the killed process and since its `open()` has resolved. */
export interface TakeoverTime {
  readonly startMs: number
  readonly openMs: number
}

/** Lets `owner` own the path, kills its process, and starts it again. Resolves when `next` owns the path. */
export async function losesOwner(
  owner: Service,
  next: Service,
  path: string,
): Promise<TakeoverTime> {
  const token = await owner.ask<number>({ type: 'own', path })
  const taken = next.ask<number>({ type: 'own', path })
  await statusOf(next)
  await owner.kill()
  const startedMs = nowMs()
  await owner.start()
  const openedMs = nowMs()
  const nextToken = await taken
  if (nextToken <= token) throw new Error(`token ${nextToken} came after ${token}`)
  return {
    startMs: Math.round(nowMs() - startedMs),
    openMs: Math.round(nowMs() - openedMs),
  }
}
