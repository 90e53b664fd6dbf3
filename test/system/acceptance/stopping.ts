/**
 * `npm run suite -- stopping [--short] [names]`: stops the README's program, with the built package, as platforms do. It takes
 * about ten minutes, and needs a build and the right to use `unshare`.
 *
 * - `moments`: as process 1 of a PID namespace it gets SIGTERM or SIGINT at fifty moments: from its first line, over the wait for a quorum,
 *   to a running job. It must end in time, by that signal, and the other replicas must continue.
 * - `slow`: with a function of 9 s and a stale address in discovery, it must end within 30 s. With nothing running, within 2 s.
 * - `interrupt`: Ctrl-C ends a script within a second, or it says what it waits for.
 *
 * The short form takes five of the moments, which `SEED` chooses, and judges only the deadlines of platforms.
 */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '../../support/processes/free-ports.ts'
import { asProcessOne, processOneOf } from '../../support/processes/process-one.ts'
import { ServiceProcess } from '../../support/processes/service-process.ts'
import { atTerminal } from '../../support/processes/terminal.ts'
import { nowMs, sleep, until } from '../../support/processes/waiting.ts'
import { readCode, root } from '../../support/source-files.ts'
import { seed } from '../../support/seed.ts'
import { runSuite, type ProgramOf } from './harness/runner.ts'

interface Extent {
  /** Only one in so many moments is tried. */
  readonly stride: number
  /** Whether the times of one and two seconds are limits. The short form shares the machine with other tests. */
  readonly checksTime: boolean
}

type Program = ProgramOf<Extent>

const deadlineMs = 28_000
const folder = mkdtempSync(join(tmpdir(), 'conclave-stopping-'))
const started: ServiceProcess[] = []
const readme = (readCode('README.md', 'ts')[0] ?? '').replace('*/5', '*')
/** Printed when the program first awaits, which is in its call of `join`. Before that call, process 1 ignores every signal. */
const firstLine = `queueMicrotask(() => console.log('first line'))`
const slowFunction = `
await app.lock(String(process.pid), async () => {
  console.log('paying')
  await new Promise((resolve) => app.shutdownSignal.addEventListener('abort', () => setTimeout(resolve, 9_000)))
  console.log('paid')
})`

function start(program: string, ensemble: string, prefix: readonly string[] = []): ServiceProcess {
  const cwd = mkdtempSync(join(folder, 'replica-'))
  mkdirSync(join(cwd, 'node_modules'))
  symlinkSync(root, join(cwd, 'node_modules/conclave'))
  writeFileSync(join(cwd, 'job.mjs'), `${firstLine}\n${program}`)
  const env = { ...process.env, ENSEMBLE: ensemble, SECRET: 'only for this test, and long enough' }
  const command = [...prefix, process.execPath, 'job.mjs']
  const service = new ServiceProcess({ command, channel: 'text', cwd, env })
  started.push(service)
  return service
}

async function newEnsemble(count: number): Promise<string> {
  return `${(await freePorts(count)).map((port) => `127.0.0.1:${port}`).join()}?volumes=true`
}

/** Sends the signal, and returns the time until it has ended the process. */
async function stop(
  service: ServiceProcess,
  signal: NodeJS.Signals,
  pid = service.pid,
): Promise<number> {
  const beganMs = nowMs()
  process.kill(pid, signal)
  const late = setTimeout(() => void service.kill(), 2 * deadlineMs)
  // Process 1 cannot end by a signal, and exits with the code that stands for it.
  const expected = pid === service.pid ? signal : 128 + constants.signals[signal]
  assert.equal(await service.ended, expected, service.text)
  clearTimeout(late)
  return Math.round(nowMs() - beganMs)
}

/** Waits until one of the replicas has run the job again. */
async function untilReport(replicas: readonly ServiceProcess[]): Promise<void> {
  const count = (): number => replicas.flatMap(({ text }) => text.split('the report')).length
  const before = count()
  await until('the job runs', () => count() > before)
}

/** Stops a new replica that is process 1, `afterMs` after its first line. */
async function stopAt(ensemble: string, afterMs: number, signal: NodeJS.Signals): Promise<number> {
  const service = start(readme, ensemble, asProcessOne)
  while (!service.text.includes('first line') && service.isUp) await sleep(1)
  await sleep(afterMs)
  const tookMs = await stop(service, signal, processOneOf(service))
  assert.ok(tookMs < deadlineMs, `${signal} after ${afterMs} ms took ${tookMs} ms`)
  return tookMs
}

const stopAtManyMoments: Program = async ({ stride, checksTime }, say) => {
  const signalOf = (at: number): NodeJS.Signals => (at % 2 === 0 ? 'SIGTERM' : 'SIGINT')
  const times: number[] = []
  for (let at = seed % stride; at < 10; at += stride)
    times.push(await stopAt(await newEnsemble(3), 60 * at ** 2, signalOf(at)))
  say(`without a quorum, a stop took at most ${Math.max(...times.splice(0))} ms`)
  const ensemble = await newEnsemble(3)
  const [third, ...staying] = [1, 2, 3].map(() => start(readme, ensemble))
  await untilReport(staying)
  await untilReport([third!])
  const idleMs = await stop(third!, 'SIGTERM')
  say(`with nothing running and others staying, the stop took ${idleMs} ms`)
  if (checksTime) assert.ok(idleMs < 2_000)
  for (let at = seed % stride; at < 40; at += stride) {
    times.push(await stopAt(ensemble, 3 * at ** 2, signalOf(at)))
    await untilReport(staying)
  }
  say(
    `beside two replicas, ${times.length} stops took at most ${Math.max(...times)} ms; the job continued after each`,
  )
  say(
    `those two have printed: ${staying.flatMap(({ text }) => text.match(/\[CONCLAVE_\w+\]/g) ?? []).join(' ')}`,
  )
  await Promise.all(staying.map((one) => one.kill()))
}

const stopWithSlowFunction: Program = async (_, say) => {
  const ports = await freePorts(4)
  const addresses = ports.map((port) => `127.0.0.1:${port}`)
  // After the start, discovery also lists an address at which nothing listens.
  const replicas = ports.slice(1).map((port) => {
    const peer = `ensemble: { discover: () => listed, volumes: true }, listen: { host: '127.0.0.1', port: ${port} }`
    const program = [
      `let listed = ${JSON.stringify(addresses.slice(1))}`,
      readme.replace('ensemble: process.env.ENSEMBLE', peer),
      `listed = ${JSON.stringify(addresses)}`,
      slowFunction,
    ]
    return start(program.join('\n'), '')
  })
  await until('all pay', () => replicas.every(({ text }) => text.includes('paying')))
  await sleep(6_000)
  const times = await Promise.all(replicas.map((one) => stop(one, 'SIGTERM')))
  say(`with a function of 9 s and a stale address, three stops took ${times.join(', ')} ms`)
  assert.ok(Math.max(...times) < 30_000 && replicas.every(({ text }) => text.includes('paid')))
}

/** What a script does when Ctrl-C comes. */
const scripts = {
  sleeps: 'await sleep(600_000)',
  writes: "for (;;) await app.counter('rows').add(1)",
  'holds a lock': "await app.lock('import', ({ signal }) => sleep(600_000, undefined, { signal }))",
  'ignores the signal of its lock': "await app.lock('import', () => sleep(3_000))",
}

const interruptScripts: Program = async ({ checksTime }, say) => {
  const joining = readme.slice(0, readme.indexOf('app.schedule'))
  for (const [name, work] of Object.entries(scripts)) {
    const program = `import { setTimeout as sleep } from 'node:timers/promises'\n${joining}setTimeout(console.log, 200, 'works')\n${work}`
    const script = start(program, 'standalone', atTerminal)
    await until('it works', () => script.text.includes('works'))
    const stopped = stop(script, 'SIGINT')
    await Promise.race([stopped, sleep(checksTime ? 1_000 : 10_000)])
    const said = /CONCLAVE_STOPPING.*(waits for.*)/.exec(script.text)?.[1]
    assert.ok(
      !script.isUp || said !== undefined,
      `a script that ${name} is silent:\n${script.text}`,
    )
    say(
      `Ctrl-C ends a script that ${name} in ${await stopped} ms${said === undefined ? '' : `; it ${said}`}`,
    )
  }
}

const programs = {
  interrupt: interruptScripts,
  slow: stopWithSlowFunction,
  moments: stopAtManyMoments,
}
try {
  await runSuite<Extent>(programs, {
    full: { stride: 1, checksTime: true },
    short: { stride: 10, checksTime: false },
  })
} finally {
  await Promise.all(started.map((one) => one.kill()))
  rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
}
