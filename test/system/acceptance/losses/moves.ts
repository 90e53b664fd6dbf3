/**
 * A service moves back and forth between two storages, and loses all its replicas and directories at another step of each move.
 * The operator does what the manual and the replicas' warnings say. Whatever was answered or read must be there afterwards.
 */
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { patienceMs, type Fleet } from '../harness/fleet.ts'
import { seconds } from '../harness/history.ts'
import { move as moveService } from '../harness/operator.ts'
import type { StepsOf } from '../harness/program.ts'
import { assertKept } from './kills.ts'

/** Resolves at the moment of the loss. `move` runs the command, and gives the next replicas the new URL. */
type Stage = (fleet: Fleet, move: () => Promise<unknown>) => Promise<unknown>

const upTo = (maxMs: number): Promise<void> => sleep(Math.random() * maxMs)

const stages: Record<string, Stage> = {
  'during the command': (fleet, move) =>
    Promise.all([move(), upTo(3_000).then(() => fleet.kill(fleet.ids))]),
  'before the rollout': (_, move) => move().then(() => upTo(2_000)),
  async 'beside a new replica'(fleet, move) {
    await move()
    await fleet.start()
    await upTo(2_000)
  },
  async 'while the old replicas stop'(fleet, move) {
    await move()
    const old = fleet.ids
    await fleet.start()
    const all = fleet.ids
    // The kill fails the stop, unless that is faster.
    await Promise.allSettled([fleet.stop(old), upTo(1_000).then(() => fleet.kill(all))])
  },
  async 'after a partition between old and new replicas'(fleet, move) {
    await move()
    const { ids: old, subnet } = fleet
    await fleet.start(old.length)
    for (const id of fleet.ids.filter((one) => !old.includes(one)))
      for (const other of old) subnet.blackhole(id, subnet.hostOf(other))
    await sleep(40_000)
  },
}

/** Starts replicas, and repeats the command if they ask for that. Returns whether they did. */
async function startAgain(fleet: Fleet, count: number, move: () => unknown): Promise<boolean> {
  const ids = await fleet.launch(count)
  const isOwn = ({ id }: { readonly id: number }): boolean => ids.includes(id)
  const asks = (): boolean =>
    fleet.history.of('warning').some((one) => isOwn(one) && one.message.includes('backups move'))
  const writes = (): boolean => fleet.history.of('count').some(isOwn)
  await until('a replica writes, or asks for the command', () => writes() || asks(), patienceMs)
  const isRepeated = !writes()
  if (isRepeated) await move()
  await fleet.written(ids, 0)
  return isRepeated
}

export function brokenMoves(replicaCount: number): StepsOf<unknown> {
  return async (fleet, say) => {
    const urls = [fleet.variables.ENSEMBLE, (await fleet.addServer('postgres')).url]
    fleet.workloads = ['orders']
    await fleet.start(replicaCount)
    for (const [name, stage] of Object.entries(stages)) {
      const [from = '', to = ''] = urls
      const move = (): Promise<void> => moveService(fleet, to, from)
      await fleet.settled()
      await stage(fleet, move)
      await fleet.kill(fleet.ids)
      const lostMs = nowMs()
      const isRepeated = await startAgain(fleet, replicaCount, move)
      await assertKept(fleet, lostMs)
      say(
        `a loss ${name}: nothing is lost, ${isRepeated ? 'with' : 'without'} a second command, after ${seconds(nowMs() - lostMs)}`,
      )
      urls.reverse()
    }
  }
}
