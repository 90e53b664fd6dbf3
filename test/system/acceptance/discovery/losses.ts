/** Replicas that are lost: one voter, all addresses, or the quorum. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { bundled } from '../../../support/processes/one-file.ts'
import { ServiceProcess } from '../../../support/processes/service-process.ts'
import { nowMs, sleep, until } from '../../../support/processes/waiting.ts'
import { inSeconds, variantsOf, type Program } from './extent.ts'
import { secret, statusOf, withReplicas } from './replicas.ts'

const maxHealingMs = 20_000

/** Kills a voter and deletes its disk. An empty replica starts instead. */
export const lostVoter: Program = async (extent, say) => {
  const summary = await withReplicas(extent, async (replicas) => {
    await replicas.add(3)
    for (const role of variantsOf(extent, ['leader', 'follower'])) {
      const leader = await replicas.leader()
      const victim = role === 'leader' ? leader : replicas.up.find((one) => one !== leader)!
      await replicas.betweenRuns()
      const killedMs = nowMs()
      await replicas.remove([victim], 'kill')
      await replicas.add(1)
      await replicas.settled()
      const tookMs = nowMs() - killedMs
      say(`the ${role} was killed: it is replaced and removed after ${inSeconds(tookMs)}`)
      assert(!extent.checksTime || tookMs <= maxHealingMs, `that took ${inSeconds(tookMs)}`)
    }
  })
  say(summary)
}

/** Stops all replicas at once, and starts each on its disk at the address of the next one. */
export const swappedAddresses: Program = async (extent, say) => {
  const variants = [
    { count: 3, how: 'close' },
    { count: 3, how: 'kill' },
    { count: 5, how: 'close' },
    { count: 5, how: 'kill' },
  ] as const
  const summary = await withReplicas({ checksTime: extent.checksTime }, async (replicas) => {
    for (const { count, how } of variantsOf(extent, variants)) {
      await replicas.add(count - replicas.up.length)
      await replicas.betweenRuns()
      const all = replicas.up
      await replicas.ledger.duringOutage(async () => {
        const stoppedMs = nowMs()
        await Promise.all(all.map(async (replica) => replica[how]()))
        const startedMs = nowMs()
        const addresses = all.map(({ state }) => state.address)
        for (const [index, { state }] of all.entries()) {
          state.address = addresses[(index + 1) % count]!
        }
        await replicas.start(all)
        await replicas.ready()
        const [stop, start] = [startedMs - stoppedMs, nowMs() - startedMs].map(inSeconds)
        say(`${count} replicas, ${how} in ${stop}: all ready ${start} after their start`)
      })
      await replicas.settled()
      await until('the members have their present addresses', async () => {
        const statuses = await Promise.all(all.map(statusOf))
        return statuses.every(({ id }, index) => {
          const member = statuses[0]!.members.find((one) => one.id === id)
          return member?.host === all[index]!.state.address.host
        })
      })
    }
  })
  say(summary)
}

/** Longer than empty replicas need to begin an ensemble. */
const watchedMs = 6_000

/** Kills two of three replicas with their disks, starts three empty ones, and recovers the survivor. */
export const lostQuorum: Program = async ({ checksTime }, say) => {
  const summary = await withReplicas({ checksTime }, async (replicas) => {
    const { ledger } = replicas
    const old = await replicas.add(3)
    // Only the leader surely has every confirmed write, which the exact counter needs.
    const survivor = await replicas.leader()
    const lost = old.filter((one) => one !== survivor)
    const { ensembleId } = await statusOf(survivor)
    await replicas.betweenRuns()
    // Its session expires without a quorum. A call that waits then would fail, as it may.
    await survivor.ask('finish')
    await ledger.duringOutage(async () => {
      await replicas.remove(lost, 'kill')
      const empty = await replicas.start(await replicas.create(3))
      const startedMs = nowMs()
      await until('every status names `recover`', async () => {
        await sleep(200)
        const all = await Promise.all(replicas.up.map(statusOf))
        const hasBegun = all.some((one) => ![0, ensembleId].includes(one.ensembleId))
        assert(!hasBegun, 'the empty replicas have begun an ensemble')
        const isAdvised = all.every(({ waitsFor }) => waitsFor?.includes('conclave recover --dir'))
        return isAdvised && nowMs() - startedMs >= watchedMs
      })
      say(`nobody bootstraps, and all say: ${(await statusOf(empty[0]!)).waitsFor}`)
      // Without a quorum, `close()` takes its whole 10 s.
      await (checksTime ? survivor.close() : survivor.kill())
      const recoveredMs = nowMs()
      await recover(survivor.dir, replicas.discover)
      assert.deepEqual([...ledger.ensembleIds], [ensembleId])
      ledger.ensembleIds.clear()
      await survivor.start()
      await replicas.ready()
      assert(!ledger.ensembleIds.has(ensembleId), 'the recovered ensemble has the former id')
      say(`all four are ready ${inSeconds(nowMs() - recoveredMs)} after \`recover\` began`)
    })
  })
  say(summary)
}

async function recover(dir: string, discover: string): Promise<void> {
  const secretFile = `${dir}.secret`
  writeFileSync(secretFile, secret, { mode: 0o600 })
  const flags = ['--dir', dir, '--ensemble', discover, '--secret-file', secretFile]
  const command = [process.execPath, await bundled('packages/cli/src/main.ts'), 'recover', ...flags]
  const run = new ServiceProcess({ command, channel: 'text' })
  assert((await run.ended) === 0, `conclave recover has failed: ${run.text}`)
}
