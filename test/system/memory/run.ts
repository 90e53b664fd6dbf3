/**
 * `npm run suite -- memory [evicting] [refusing] [rewriting] [single] [--minutes 20]`: three replicas in real containers take
 * endless writes to maps, sessions and a topic, beside locks and jobs. Needs root and `runc`. The writes are paced, so
 * all programs can run at once. None may lose a replica, and no lock or job may fail for lack of room.
 *
 * - `evicting`: 256 MiB, and maps with `evict`. One replica is replaced, and later two at once, which takes a recovery.
 * - `refusing`: the same with 512 MiB, and maps that do not evict. Writes are refused, and work again after deletes.
 * - `rewriting`: a few MB of data on disks of 64 MiB, for a fifth of the time.
 * - `single`: one full peer of 256 MiB survives a burst of writes. After a restart and a `clear()`, it fills up again.
 *   Beside a large application, a burst that 0.5.0 took is not refused. A flood of small values gets the reserve, and then is refused.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync, readdirSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Container, containerUser, newVolume } from '../../support/containers.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { installedProgram, installedProject } from '../../support/processes/installed-program.ts'
import { nowMs, sleep } from '../../support/processes/waiting.ts'
import { answerHelp } from '../../support/usage.ts'
import type { Counts } from './replica.ts'
import type { Outcomes } from './single.ts'

interface Pod {
  readonly container: Container
  readonly volume: string
  readonly peerPort: number
  readonly httpPort: number
  counts: Counts
  isStopped: boolean
}

answerHelp(new URL(import.meta.url))
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { minutes: { type: 'string', default: '20' } },
})
const durationMs = Number(values.minutes) * 60_000
const mib = 2 ** 20
const { folder: project } = await installedProject()
await installedProgram('test/system/memory/replica.ts')
await installedProgram('test/system/memory/single.ts')
chmodSync(project, 0o755)
const scratch = mkdtempSync(join(tmpdir(), 'conclave-memory-'))
const begunMs = nowMs()

class Deployment {
  /** All pods that it has had. */
  readonly pods: Pod[] = []
  readonly #load: string
  readonly #limit: { readonly memoryMib: number } | { readonly diskMib: number }
  readonly #shared = newVolume(scratch)

  constructor(load: string, limit: { memoryMib: number } | { diskMib: number }) {
    this.#load = load
    this.#limit = limit
  }

  get running(): Pod[] {
    return this.pods.filter(({ isStopped }) => !isStopped)
  }

  say(text: string): void {
    const memory = this.running.map(
      ({ counts }) => `${counts.residentMib} (peak ${counts.peakMib})`,
    )
    const seconds = ((nowMs() - begunMs) / 1_000).toFixed(0).padStart(5)
    console.log(`${seconds} s  ${this.#load}: ${text}. MiB: ${memory.join(', ')}`)
  }

  /** Starts pods on empty disks, and waits until each has taken a lock. */
  async add(count: number): Promise<void> {
    const ports = await freePorts(2 * count)
    const added = Array.from({ length: count }, (_, at) =>
      this.#start(ports[2 * at]!, ports[2 * at + 1]!),
    )
    this.pods.push(...added)
    await this.until('the new replicas take locks', () =>
      added.every(({ counts }) => counts.calls['lock ok']),
    )
  }

  #start(peerPort: number, httpPort: number): Pod {
    const volume = newVolume(scratch)
    const limit = this.#limit
    if ('diskMib' in limit) {
      execFileSync('mount', [
        '-t',
        'tmpfs',
        '-o',
        `size=${limit.diskMib}m,uid=${containerUser}`,
        'none',
        volume,
      ])
    }
    const ports = { PEER_PORT: String(peerPort), HTTP_PORT: String(httpPort) }
    const container = new Container({
      project,
      args: ['node', 'replica.mjs'],
      env: { ...ports, LOAD: this.#load, SECRET: 'a'.repeat(64) },
      volumes: { '/data': volume, '/shared': this.#shared },
      ...('memoryMib' in limit && { memoryBytes: limit.memoryMib * mib }),
    })
    const counts = { calls: {}, residentMib: 0, peakMib: 0 }
    return { container, volume, peerPort, httpPort, counts, isStopped: false }
  }

  async stop(pods: readonly Pod[], signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    for (const pod of pods) pod.isStopped = true
    await Promise.all(pods.map(({ container }) => container.stop(signal)))
    for (const { volume } of 'diskMib' in this.#limit ? pods : []) execFileSync('umount', [volume])
  }

  /** Returns how many calls of all pods have ended so, such as `lock ok`. */
  count(name: string): number {
    return this.pods.reduce((sum, { counts }) => sum + (counts.calls[name] ?? 0), 0)
  }

  /** Watches the pods until a condition holds. Throws if one has ended. */
  async until(what: string, holds: () => unknown, withinMs = 600_000): Promise<void> {
    const endMs = nowMs() + withinMs
    while (!holds()) {
      await sleep(1_000)
      assert.ok(nowMs() < endMs, `not in time: ${what}`)
      for (const pod of this.running) {
        const code = await Promise.race([pod.container.ended, sleep(0)])
        assert.equal(
          code,
          undefined,
          `a replica has ended with ${String(code)}, while waiting until ${what}`,
        )
        const answer = fetch(`http://127.0.0.1:${pod.httpPort}`, {
          signal: AbortSignal.timeout(5_000),
        })
        pod.counts = await answer
          .then((one) => one.json() as Promise<Counts>)
          .catch(() => pod.counts)
      }
    }
  }

  /** Watches the pods until this part of the duration has passed. */
  upTo(part: number): Promise<void> {
    return this.until('the time is over', () => nowMs() >= begunMs + part * durationMs, Infinity)
  }

  hasWarned(code: string): boolean {
    return this.pods.some(({ container }) => container.text.includes(code))
  }
}

async function replaceAndRecover(service: Deployment): Promise<void> {
  await service.upTo(0.3)
  await service.add(1)
  await service.stop(service.running.slice(0, 1), 'SIGTERM')
  service.say('one replica is replaced')
  await service.upTo(0.55)
  service.say('two replicas are lost')
  await service.stop(service.running.slice(1), 'SIGKILL')
  await service.add(2)
  assert.ok(readdirSync(service.running[0]!.volume).some((name) => name.startsWith('recovered-')))
  service.say('the oldest one has recovered')
}

const programs: Record<string, readonly [Deployment, (service: Deployment) => Promise<void>]> = {
  evicting: [
    new Deployment('evicting', { memoryMib: 256 }),
    async (service) => {
      await service.until('a replica warns', () => service.hasWarned('CONCLAVE_MEMORY_LOW'))
      await replaceAndRecover(service)
      await service.upTo(1)
      assert.equal(service.count('map LIMIT_EXCEEDED'), 0)
    },
  ],
  refusing: [
    new Deployment('refusing', { memoryMib: 512 }),
    async (service) => {
      await service.until('writes are refused', () => service.count('map LIMIT_EXCEEDED') > 100)
      assert.ok(service.hasWarned('CONCLAVE_MEMORY_FULL'))
      service.say('writes are refused')
      await replaceAndRecover(service)
      await service.upTo(0.8)
      const cleared = await fetch(`http://127.0.0.1:${service.running[0]!.httpPort}`, {
        method: 'DELETE',
      })
      assert.ok(cleared.ok, await cleared.text())
      const written = service.count('map ok')
      await service.until('writes work again', () => service.count('map ok') > written + 300)
      service.say('half of the maps are cleared, and writes work again')
      await service.upTo(1)
    },
  ],
  rewriting: [
    new Deployment('rewriting', { diskMib: 64 }),
    async (service) => {
      await service.upTo(0.2)
      await service.until('three times the disk is written', () => service.count('map ok') > 2_000)
      const freeMib = service.running
        .map(({ volume }) => statfsSync(volume))
        .map(({ bavail, bsize }) => Math.round((bavail * bsize) / mib))
      service.say(`the disks have ${freeMib.join(', ')} MiB free`)
      assert.ok(!service.hasWarned('CONCLAVE_PEER_FAILED'))
    },
  ],
}

async function runSingle(): Promise<boolean> {
  const outcomesOf = async (volume: string, ...mode: string[]): Promise<Outcomes> => {
    const args = ['node', '--no-warnings', 'single.mjs', ...mode]
    const volumes = { '/data': volume }
    const container = new Container({ project, args, volumes, memoryBytes: 256 * mib })
    const code = await container.ended
    console.log(`single ${mode.join(' ')}: exit code ${code}, ${container.text.trim()}`)
    return code === 0 ? (JSON.parse(container.text) as Outcomes) : { count: 0, burst: [] }
  }
  const volume = newVolume(scratch)
  const [first, second] = [await outcomesOf(volume, 'map'), await outcomesOf(volume, 'map')]
  const full = [first, second, await outcomesOf(newVolume(scratch), 'topic')]
  const beside = [
    await outcomesOf(newVolume(scratch), 'map', 'beside'),
    await outcomesOf(newVolume(scratch), 'topic', 'beside'),
  ]
  const small = [
    await outcomesOf(newVolume(scratch), 'map', 'small'),
    await outcomesOf(newVolume(scratch), 'topic', 'small'),
  ]
  return (
    small.every(({ count }) => count > 2_000) &&
    first.count > 600 &&
    second.count > 0.75 * first.count &&
    full.every(({ burst }) => burst.includes('BUSY')) &&
    beside.every(({ burst }) => burst.join() === 'ok')
  )
}

async function run(name: string): Promise<boolean> {
  if (name === 'single') return runSingle()
  const [service, program] = programs[name] ?? assert.fail(`there is no program ${name}`)
  try {
    await service.add(3)
    await program(service)
    assert.equal(service.count('lock LIMIT_EXCEEDED') + service.count('job LIMIT_EXCEEDED'), 0)
    assert.ok(service.count('job ok') > 0 && service.count('schedule ok') > 0)
    return true
  } catch (error) {
    console.log(
      name,
      error,
      ...service.pods.map(({ container }) => `\n--- a replica:\n${container.text}`),
    )
    return false
  } finally {
    const names = new Set(service.pods.flatMap(({ counts }) => Object.keys(counts.calls)))
    service.say(
      [...names]
        .sort()
        .map((one) => `${one} ${service.count(one)}`)
        .join(', '),
    )
    await service.stop(service.running, 'SIGKILL')
  }
}

// Containers outlive the process that has started them.
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.once(signal, () => {
    const stopped = Object.values(programs).map(([service]) =>
      service.stop(service.running, 'SIGKILL'),
    )
    void Promise.allSettled(stopped).then(() => process.exit(130))
  })
}

const results = await Promise.all(
  (positionals.length > 0 ? positionals : [...Object.keys(programs), 'single']).map(run),
)
rmSync(scratch, { recursive: true, force: true })
const passedCount = results.filter(Boolean).length
console.log(`${passedCount} passed, ${results.length - passedCount} failed`)
process.exit(passedCount === results.length ? 0 : 1)
