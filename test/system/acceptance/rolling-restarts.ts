/**
 * Restarts three services again and again while they work, as a deploy does: one at a time, each until it is ready. A
 * service stops its own work before it closes its peer. No call of the other two may fail or wait long.
 */
import { nowMs, sleep } from '../../support/processes/waiting.ts'
import {
  EnsembleOfServices,
  statusOf,
  type Acknowledged,
  type Service,
} from './ensemble-of-services.ts'
import type { Program } from './programs.ts'

/** A write of another service must not take longer during a restart. */
const maxBackoffMs = 500

/** One restart, from the first request to close until the new peer is ready. */
interface Restart {
  readonly ofLeader: boolean
  readonly closeMs: number
  readonly startMs: number
  /** The longest time that a write of another service took. */
  readonly pauseMs: number
}

export const rollingRestarts: Program = async ({ rounds, steadyMs, checksTime }, say) => {
  const ensemble = await EnsembleOfServices.found()
  try {
    await work(ensemble, ensemble.services)
    const restarts: Restart[] = []
    for (let round = 1; round <= rounds; round += 1) {
      const three: Restart[] = []
      for (const service of ensemble.services) three.push(await restart(ensemble, service))
      restarts.push(...three)
      const from = ensemble.acknowledged.length
      await sleep(steadyMs)
      const steady = longestWrite(ensemble.acknowledged.slice(from))
      say(
        `round ${round}: longest write ${longest(three, 'pauseMs')} ms, without a restart ${steady} ms`,
      )
    }
    await ensemble.stopWriting()
    const digest = await ensemble.converged()
    say(`${rounds} rolling restarts of three services; ${await ensemble.checkWritten()}`)
    const refused = ensemble.services.flatMap((service) => service.state.refused)
    say(`${refused.length} failed calls; equal digests: ${digest}`)
    if (refused.length > 0) throw new Error(`calls failed: ${refused.join(', ')}`)
    const pauseMs = longest(restarts, 'pauseMs')
    say(
      `longest pause of a write ${pauseMs} ms; ${summary(restarts, true)}; ${summary(restarts, false)}`,
    )
    if (checksTime && pauseMs >= maxBackoffMs) throw new Error(`a write took ${pauseMs} ms`)
  } finally {
    await ensemble.end()
  }
}

/** Lets the services write and read. */
async function work(ensemble: EnsembleOfServices, services: readonly Service[]): Promise<void> {
  await ensemble.write(services, 4, 0, 50)
  for (const service of services) await service.ask({ type: 'read' })
}

async function restart(ensemble: EnsembleOfServices, service: Service): Promise<Restart> {
  const ofLeader = (await statusOf(service)).role === 'leader'
  const from = ensemble.acknowledged.length
  const begunMs = nowMs()
  await service.close()
  const closedMs = nowMs()
  await service.start()
  await ensemble.ready()
  const readyMs = nowMs()
  await work(ensemble, [service])
  // A write that waits for the restart is acknowledged, and counted, after it.
  await sleep(100)
  const others = ensemble.acknowledged.slice(from).filter(({ by }) => by !== service.id)
  return {
    ofLeader,
    closeMs: Math.round(closedMs - begunMs),
    startMs: Math.round(readyMs - closedMs),
    pauseMs: longestWrite(others),
  }
}

function longestWrite(writes: readonly Acknowledged[]): number {
  return Math.round(writes.reduce((longestMs, { tookMs }) => Math.max(longestMs, tookMs), 0))
}

function longest(restarts: readonly Restart[], time: 'closeMs' | 'startMs' | 'pauseMs'): number {
  return Math.max(0, ...restarts.map((one) => one[time]))
}

function summary(restarts: readonly Restart[], ofLeader: boolean): string {
  const some = restarts.filter((one) => one.ofLeader === ofLeader)
  const [close, start, pause] = (['closeMs', 'startMs', 'pauseMs'] as const).map((time) =>
    longest(some, time),
  )
  return (
    `${some.length} restarts of ${ofLeader ? 'leaders' : 'followers'}: at most ${close} ms to close, ` +
    `${start} ms to start, ${pause} ms pause`
  )
}
