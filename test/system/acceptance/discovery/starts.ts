/** How an ensemble with discovery begins: from empty replicas, or from a listed ensemble of the last release. */
import assert from 'node:assert/strict'
import { fileURLToPath } from 'node:url'
import { nowMs, until } from '../../../support/processes/waiting.ts'
import { releasedProgram } from '../released-program.ts'
import { inSeconds, variantsOf, type Program } from './extent.ts'
import { replicaProgram, statusOf, withReplicas, type Replica, type Replicas } from './replicas.ts'

/** Starts empty replicas at once. In every second round DNS is late: it has a replica only after its peer is open. */
export const bootstrap: Program = async ({ bootstrapCount, largeCount, checksTime }, say) => {
  let roundCount = 0
  for (const count of [3, largeCount]) {
    const timesMs: number[] = []
    let summary = ''
    while (timesMs.length < bootstrapCount) {
      const isLate = ++roundCount % 2 === 0
      summary = await withReplicas({ checksTime }, async (replicas) => {
        const all = await replicas.create(count)
        const begunMs = nowMs()
        await (isLate ? startBeforeRecords(replicas, all) : replicas.start(all))
        await replicas.ready()
        timesMs.push(nowMs() - begunMs)
      })
    }
    const times = `${inSeconds(Math.min(...timesMs))} to ${inSeconds(Math.max(...timesMs))}`
    say(`${count} replicas, ${bootstrapCount} times: always one ensemble, all ready after ${times}`)
    say(`the last time, ${summary}`)
  }
}

async function startBeforeRecords({ dns }: Replicas, all: readonly Replica[]): Promise<void> {
  await dns.publish([])
  const startOne = async (replica: Replica): Promise<void> => {
    await replica.start()
    await dns.publish([replica.address])
  }
  await Promise.all(all.map(startOne))
}

/**
 * Moves a listed ensemble of the last release to discovery by rolling restarts: with version and options changed together, and
 * one after the other. Then replaces all its members, so the counter's value must have reached empty disks.
 */
export const upgrade: Program = async (extent, say) => {
  const released = fileURLToPath(await releasedProgram(replicaProgram))
  for (const passes of variantsOf(extent, [['discovery'], ['list', 'discovery']])) {
    const summary = await withReplicas({ checksTime: extent.checksTime }, async (replicas) => {
      const listed = await replicas.create(3)
      for (const { state, options } of listed) Object.assign(state, { options, program: released })
      await replicas.start(listed)
      await replicas.ready()
      for (const pass of passes) {
        for (const replica of listed) {
          await replicas.nextRun()
          replica.state.program = undefined
          if (pass === 'discovery') replica.state.options = {}
          await replica.restart()
          await replicas.ready()
        }
      }
      await until('the members are bound to their directories', async () => {
        const { members } = await statusOf(listed[0]!)
        return members.every(({ directoryId }) => directoryId !== undefined)
      })
      const ids = (await Promise.all(listed.map(statusOf))).map(({ id }) => id)
      assert.deepEqual(ids, [1, 2, 3], 'the peers keep their ids')
      await replicas.add(3)
      await replicas.remove(listed)
    })
    say(`the last release → ${passes.join(' → ')} → three empty replicas: ${summary}`)
  }
}
