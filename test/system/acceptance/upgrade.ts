/**
 * Upgrades an ensemble of the last release to this version, peer by peer, while all of them write. `rollback` goes back to
 * the release, and forth again.
 */
import { nowMs, sleep, until } from '../../support/processes/waiting.ts'
import { EnsembleOfServices, type Service } from './ensemble-of-services.ts'
import type { Program } from './programs.ts'
import { releasedProgram } from './released-program.ts'
import { losesOwner } from './takeover.ts'

export const upgrade: Program = async ({ steadyMs }, say) => {
  const ensemble = await EnsembleOfServices.found({ program: await releasedProgram() })
  try {
    await ensemble.write(ensemble.up, 8)
    for (const service of ensemble.services) {
      await sleep(steadyMs)
      await replace(service, undefined)
      await ensemble.ready()
      const [other] = ensemble.services.filter((one) => one !== service)
      if (other !== undefined) {
        // The leader can be an old peer, which must let the new one end its earlier sessions.
        const { openMs } = await losesOwner(service, other, `/owner-${service.id}`)
        say(`peer ${service.id} was killed, and lost what it owned ${openMs} ms after its open()`)
        await ensemble.ready()
      }
      await ensemble.write([service], 8)
      say(`peer ${service.id} is new; ${await losesLeader(ensemble)}`)
    }
    await ensemble.stopWriting()
    const digest = await ensemble.converged()
    say(`${await ensemble.checkWritten()}; equal digests: ${digest}`)
  } finally {
    await ensemble.end()
  }
}

/**
 * Replaces this version by the release, peer by peer, and then the release by this version. Leaders are killed
 * meanwhile, so that old and new peers lead and follow each other.
 */
export const rollback: Program = async ({ steadyMs, killsOften }, say) => {
  const released = await releasedProgram()
  const ensemble = await EnsembleOfServices.found()
  try {
    await ensemble.write(ensemble.up, 8)
    for (const program of [released, undefined]) {
      for (const service of ensemble.services) {
        await sleep(steadyMs)
        await replace(service, program)
        await ensemble.ready()
        await ensemble.write([service], 8)
        const version = program === undefined ? 'this version' : 'the release'
        const kills = killsOften || service === ensemble.services[1]
        const killed = kills ? await losesLeader(ensemble) : 'no leader was killed'
        say(`peer ${service.id} runs ${version}; ${killed}`)
      }
      // Otherwise the digests are compared only after the last peer has changed its version again.
      await ensemble.stopWriting()
      const digest = await ensemble.converged()
      say(`${await ensemble.checkWritten()}; equal digests: ${digest}`)
      await ensemble.write(ensemble.up, 8)
    }
    await ensemble.stopWriting()
  } finally {
    await ensemble.end()
  }
}

/** Closes the peer and opens its directory with another program; `undefined` is this version. */
async function replace(service: Service, program: URL | undefined): Promise<void> {
  service.state.program = program
  await service.restart()
}

/** Kills the leader. The old and new peers must elect another one and continue to write. */
async function losesLeader(ensemble: EnsembleOfServices): Promise<string> {
  const leader = await ensemble.leader()
  const from = ensemble.acknowledged.length
  const killedMs = nowMs()
  await leader.kill()
  const next = (): number | undefined =>
    ensemble.acknowledged.slice(from).find(({ by, atMs }) => by !== leader.id && atMs > killedMs)
      ?.atMs
  await until('the other peers continue to write', () => next() !== undefined)
  await leader.start()
  await ensemble.ready()
  await ensemble.write([leader], 8)
  return `peer ${leader.id} was killed as the leader, and the others continued`
}
