/**
 * Changes an ensemble of three members to one of five, replaces every founder, one by one, and
 * changes it back to three members. All services write meanwhile, and the leader is killed during
 * one of the changes. Acknowledged writes must survive, and so must the sessions of all services
 * except the killed one.
 */
import { nowMs, sleep, until } from '../../support/processes/waiting.ts'
import { EnsembleOfServices, statusOf, type Service } from './ensemble-of-services.ts'
import type { Program } from './programs.ts'
import type { SessionOfService } from './service.ts'

interface Change {
  readonly add?: readonly number[]
  readonly remove?: readonly number[]
}

/** Each change, with the members after it. */
const changes: readonly (Change & { readonly members: readonly number[] })[] = [
  { add: [4], members: [1, 2, 3, 4] },
  { add: [5], members: [1, 2, 3, 4, 5] },
  { add: [6], remove: [1], members: [2, 3, 4, 5, 6] },
  { add: [7], remove: [2], members: [3, 4, 5, 6, 7] },
  { add: [8], remove: [3], members: [4, 5, 6, 7, 8] },
  { remove: [4], members: [5, 6, 7, 8] },
  { remove: [5], members: [6, 7, 8] },
]
/** The leader is killed during the change with this index. */
const killsDuring = 3
const outstanding = 4

/**
 * Asks a service for the change, repeatedly while the error is retryable. Returns the time that it
 * took.
 */
async function reconfigure(
  ensemble: EnsembleOfServices,
  { add = [], remove = [] }: Change,
  by: Service,
): Promise<number> {
  const begunMs = nowMs()
  const change = { add: add.map((id) => ensemble.launcher.member(id).address), remove }
  await until(`${JSON.stringify({ add, remove })} is done`, async () => {
    const code = await by.ask<string | null>({ type: 'reconfigure', change })
    return code === null
  })
  return nowMs() - begunMs
}

/** Waits until every service lists these members, and all others know that they are no members. */
async function agreed(ensemble: EnsembleOfServices, members: readonly number[]): Promise<void> {
  await until(`the members are ${members.join()}`, async () => {
    const statuses = await Promise.all(
      ensemble.up.map(async (service) => ({ id: service.id, ...(await statusOf(service)) })),
    )
    return statuses.every((status) => {
      const isMember = members.includes(status.id)
      const listed = status.members.map(({ id }) => id).join()
      return listed === members.join() && (status.membership === 'none') !== isMember
    })
  })
}

/** Returns the longest time between two acknowledged writes. */
function longestGap(times: readonly number[]): number {
  return times.reduce((gap, time, index) => Math.max(gap, time - (times[index - 1] ?? time)), 0)
}

export const reconfiguration: Program = async ({ steadyMs }, say) => {
  const ensemble = await EnsembleOfServices.found()
  try {
    const sessions = new Map<number, string | undefined>()
    const begin = async (services: readonly Service[]): Promise<void> => {
      await ensemble.write(services, outstanding)
      for (const service of services) {
        const { id } = await service.ask<SessionOfService>({ type: 'session' })
        sessions.set(service.id, id)
      }
    }
    /** Checks that the service still has its first session, and that no write was refused. */
    const checkSession = async (service: Service): Promise<void> => {
      const { id, state } = await service.ask<SessionOfService>({ type: 'session' })
      const isSame = id === sessions.get(service.id) && state === 'connected'
      if (isSame && service.state.refused.length === 0) return
      throw new Error(
        `the session of service ${service.id} is ${state}, refused writes: ${service.state.refused.join()}`,
      )
    }
    await begin(ensemble.up)
    let killed: Service | undefined
    let [checked, longestMs] = [0, 0]
    for (const [index, change] of changes.entries()) {
      await sleep(steadyMs)
      if (change.add !== undefined) await begin(await ensemble.join(change.add.length))
      const leader = await ensemble.leader()
      const by = ensemble.up.find((one) => one !== leader && !change.remove?.includes(one.id))
      if (by === undefined) throw new Error('there is no service to ask')
      const done = reconfigure(ensemble, change, by)
      if (index === killsDuring) {
        killed = leader
        await leader.kill()
      }
      longestMs = Math.max(longestMs, await done)
      if (killed === leader) {
        await leader.start()
        await ensemble.ready()
        await begin([leader])
      }
      await agreed(ensemble, change.members)
      for (const id of change.remove ?? []) {
        const removed = ensemble.launcher.member(id)
        // It is no longer a member, but its session must live until it leaves.
        await checkSession(removed)
        checked += 1
        await ensemble.launcher.remove(id)
      }
    }
    await sleep(steadyMs)
    await ensemble.stopWriting()
    for (const service of ensemble.up) await checkSession(service)
    checked += ensemble.up.length
    const digest = await ensemble.converged()
    const written = await ensemble.checkWritten()
    const gap = longestGap(ensemble.acknowledged.map(({ atMs }) => atMs).sort((a, b) => a - b))
    say(
      `${changes.length} changes, 3 to 5 to 3 members, every founder replaced, the leader killed in ` +
        `one of them: the longest took ${longestMs.toFixed(0)} ms; ${written}; longest gap of all ` +
        `writers ${gap.toFixed(0)} ms`,
    )
    say(`${checked} sessions lived until their services left; equal digests: ${digest}`)
  } finally {
    await ensemble.end()
  }
}
