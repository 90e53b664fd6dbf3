/** T3: maps, counters and limiters beside real replicas of the last release, while the leaders are killed. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../support/processes/free-ports.ts'
import { bundled } from '../support/processes/one-file.ts'
import { ServiceProcess } from '../support/processes/service-process.ts'
import { until } from '../support/processes/waiting.ts'
import { releasedProgram } from './acceptance/released-program.ts'

const program = 'test/system/mixed-batches-process.ts'
const kinds = ['map', 'counter', 'limiter']
/** Of each kind, in each process. */
const callerCount = 2

function callsIn(text: string, kind: string): { sum: number; from: number; to: number }[] {
  const lines = text.matchAll(new RegExp(`^${kind} (\\d+) (\\d+) (\\d+);`, 'gm'))
  return Array.from(lines, ([, sum, from, to]) => ({
    sum: Number(sum),
    from: Number(from),
    to: Number(to),
  }))
}

test('each count has one result, in the order of real time, under leaders of both versions', async () => {
  const files = {
    old: fileURLToPath(await releasedProgram(program)),
    current: await bundled(program),
  }
  const folder = mkdtempSync(`${tmpdir()}/conclave-`)
  const ensemble = (await freePorts(3)).map((port, at) => ({ id: at + 1, host: '127.0.0.1', port }))
  const all: ServiceProcess[] = []
  onTestFinished(async () => {
    await Promise.all(all.map((one) => one.kill()))
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
  })
  const start = (at: number, version: keyof typeof files) => {
    const options = {
      id: at + 1,
      ensemble,
      dir: `${folder}/${at}`,
      secret: 'the secret of this test',
    }
    const command = [process.execPath, files[version], JSON.stringify(options)]
    const child = new ServiceProcess({ command, channel: 'text' })
    all.push(child)
    return { at, version, child }
  }
  const replicas = [start(0, 'current'), start(1, 'current'), start(2, 'old')]
  const findLeader = () => replicas.find(({ child }) => /role leader(?![^]*role)/.test(child.text))
  const ledCounts = { old: 0, current: 0 }

  // A killed leader returns with the version that the other two lack, or else with its own.
  for (let round = 0; round < 20 && Math.min(ledCounts.old, ledCounts.current) < 2; round += 1) {
    const marks = replicas.map(({ child }) => child.text.length)
    const hasCounted = ({ child, at }: (typeof replicas)[number]): boolean =>
      kinds.every((kind) => callsIn(child.text.slice(marks[at]), kind).length >= 20)
    await until(
      'all count, and one leads',
      () => replicas.every(hasCounted) && findLeader() !== undefined,
    )
    const leader = findLeader()!
    ledCounts[leader.version] += 1
    await leader.child.kill()
    const [one, other] = replicas
      .filter((replica) => replica !== leader)
      .map(({ version }) => version)
    const missing = one === 'old' ? 'current' : 'old'
    replicas[leader.at] = start(leader.at, one === other ? missing : leader.version)
  }

  await Promise.all(all.map((one) => one.kill()))
  expect(Math.min(ledCounts.old, ledCounts.current)).toBe(2)
  for (const kind of kinds) {
    const calls = all.flatMap(({ text }) => callsIn(text, kind)).sort((a, b) => a.sum - b.sum)
    let calledUs = 0
    const overtaken = calls.filter(({ from, to }) => to < (calledUs = Math.max(calledUs, from)))

    expect([new Set(calls.map(({ sum }) => sum)).size, overtaken]).toEqual([calls.length, []])
    // Only a call that a kill has cut off counts without a result.
    expect(calls.at(-1)!.sum - calls.length).toBeLessThanOrEqual(callerCount * all.length)
  }
})
