/**
 * `npm run acceptance -- stopping [names]`: stops the README's program, with the built package, as platforms do. It takes about ten
 * minutes, and needs a build and the right to use `unshare`.
 *
 * - `moments`: as process 1 of a PID namespace it gets SIGTERM or SIGINT at fifty moments: from its first line, over the wait for a quorum,
 *   to a running job. It must end in time, by that signal, and the other replicas must continue.
 * - `slow`: with a function of 9 s and a stale address in discovery, it must end within 30 s. With nothing running, within 2 s.
 * - `interrupt`: Ctrl-C ends a script within a second, or it says what it waits for.
 * - `idle`: prints how long an idle replica takes to stop. With `BASELINE`, the folder of another built checkout, that one takes
 *   turns, with `closeOnSignals`.
 */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { freePorts } from '../../support/processes/free-ports.ts'
import { asProcessOne, processOneOf } from '../../support/processes/process-one.ts'
import { ServiceProcess } from '../../support/processes/service-process.ts'
import { nowMs, sleep, until } from '../../support/processes/waiting.ts'
import { readCode, root } from '../../support/source-files.ts'

const deadlineMs = 28_000
const folder = mkdtempSync(join(tmpdir(), 'conclave-stopping-'))
const readme = (readCode('README.md', 'ts')[0] ?? '').replace('*/5', '*')
/** Printed when the program first awaits, which is in its call of `join`. Before that call, process 1 ignores every signal. */
const firstLine = `queueMicrotask(() => console.log('first line'))`
const slowFunction = `
await app.lock(String(process.pid), async () => {
  console.log('paying')
  await new Promise((resolve) => app.shutdownSignal.addEventListener('abort', () => setTimeout(resolve, 9_000)))
  console.log('paid')
})`

function start(
  program: string,
  ensemble: string,
  prefix: readonly string[] = [],
  checkout = root,
): ServiceProcess {
  const cwd = mkdtempSync(join(folder, 'replica-'))
  mkdirSync(join(cwd, 'node_modules'))
  symlinkSync(checkout, join(cwd, 'node_modules/conclave'))
  writeFileSync(join(cwd, 'job.mjs'), `${firstLine}\n${program}`)
  const env = { ...process.env, ENSEMBLE: ensemble, SECRET: 'only for this test, and long enough' }
  const command = [...prefix, process.execPath, 'job.mjs']
  return new ServiceProcess({ command, channel: 'text', cwd, env })
}

async function newEnsemble(count: number): Promise<string> {
  return `${(await freePorts(count)).map((port) => `127.0.0.1:${port}`).join()}?volumes=false`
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

async function stopAtManyMoments(): Promise<void> {
  const signalOf = (at: number): NodeJS.Signals => (at % 2 === 0 ? 'SIGTERM' : 'SIGINT')
  const times: number[] = []
  for (let at = 0; at < 10; at += 1)
    times.push(await stopAt(await newEnsemble(3), 60 * at ** 2, signalOf(at)))
  console.log(`without a quorum, 10 stops took at most ${Math.max(...times.splice(0))} ms`)
  const ensemble = await newEnsemble(3)
  const [third, ...staying] = [1, 2, 3].map(() => start(readme, ensemble))
  await untilReport(staying)
  await untilReport([third!])
  const idleMs = await stop(third!, 'SIGTERM')
  console.log(`with nothing running and others staying, the stop took ${idleMs} ms`)
  assert.ok(idleMs < 2_000)
  for (let at = 0; at < 40; at += 1) {
    times.push(await stopAt(ensemble, 3 * at ** 2, signalOf(at)))
    await untilReport(staying)
  }
  console.log(
    `beside two replicas, 40 stops took at most ${Math.max(...times)} ms; the job continued after each`,
  )
  console.log(
    `those two have printed: ${staying.flatMap(({ text }) => text.match(/\[CONCLAVE_\w+\]/g) ?? []).join(' ')}`,
  )
  await Promise.all(staying.map((one) => one.kill()))
}

async function stopWithSlowFunction(): Promise<void> {
  const ports = await freePorts(4)
  const addresses = ports.map((port) => `127.0.0.1:${port}`)
  // After the start, discovery also lists an address at which nothing listens.
  const replicas = ports.slice(1).map((port) => {
    const peer = `ensemble: { discover: () => listed, volumes: false }, listen: { host: '127.0.0.1', port: ${port} }`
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
  console.log(`with a function of 9 s and a stale address, three stops took ${times.join(', ')} ms`)
  assert.ok(Math.max(...times) < 30_000 && replicas.every(({ text }) => text.includes('paid')))
}

/** What a script does when Ctrl-C comes. */
const scripts = {
  sleeps: 'await sleep(600_000)',
  writes: "for (;;) await app.counter('rows').add(1)",
  'holds a lock': "await app.lock('import', ({ signal }) => sleep(600_000, undefined, { signal }))",
  'ignores the signal of its lock': "await app.lock('import', () => sleep(3_000))",
}

async function interruptScripts(): Promise<void> {
  const joining = readme.slice(0, readme.indexOf('app.schedule'))
  for (const [name, work] of Object.entries(scripts)) {
    const program = `import { setTimeout as sleep } from 'node:timers/promises'\n${joining}setTimeout(console.log, 200, 'works')\n${work}`
    const script = start(program, 'standalone')
    await until('it works', () => script.text.includes('works'))
    const stopped = stop(script, 'SIGINT')
    await Promise.race([stopped, sleep(1_000)])
    const said = /CONCLAVE_STOPPING.*(waits for.*)/.exec(script.text)?.[1]
    assert.ok(
      !script.isUp || said !== undefined,
      `a script that ${name} is silent:\n${script.text}`,
    )
    console.log(
      `Ctrl-C ends a script that ${name} in ${await stopped} ms${said === undefined ? '' : `; it ${said}`}`,
    )
  }
}

/** Returns the time in which an idle replica with a web server stops, alone or beside another one. */
async function stopIdle(checkout: string, replicaCount: number): Promise<number> {
  const server =
    "import { createServer } from 'node:http'\ncreateServer().listen(0, '127.0.0.1', () => console.log('serves'))"
  const option = checkout === root ? "'/shop')" : "'/shop', { closeOnSignals: true })"
  const ensemble = pathToFileURL(mkdtempSync(join(folder, 'storage-'))).href
  const replicas: ServiceProcess[] = []
  for (const port of await freePorts(replicaCount)) {
    const more = `dir: '.conclave', listen: { host: '127.0.0.1', port: ${port} }, secret:`
    const program = readme
      .slice(0, readme.indexOf('app.schedule'))
      .replace("'/shop')", option)
      .replace('secret:', more)
      // The baseline may be a version whose root lacks `join`.
      .replace("'conclave'", "'conclave/recipes'")
    const replica = start(program + server, ensemble, [], checkout)
    replicas.push(replica)
    await until('it serves', () => replica.text.includes('serves'))
  }
  await sleep(3_000)
  const beganMs = nowMs()
  replicas[0]!.signal('SIGTERM')
  assert.equal(await replicas[0]!.ended, checkout === root ? 'SIGTERM' : 0, replicas[0]!.text)
  const tookMs = Math.round(nowMs() - beganMs)
  await Promise.all(replicas.map((one) => one.kill()))
  return tookMs
}

async function measureIdleStops(): Promise<void> {
  const checkouts = [root, process.env['BASELINE'] ?? []].flat()
  for (const replicaCount of [1, 2]) {
    const times = checkouts.map((): number[] => [])
    for (let turn = 0; turn < 5; turn += 1) {
      for (const [at, checkout] of checkouts.entries())
        times[at]!.push(await stopIdle(checkout, replicaCount))
    }
    for (const [at, checkout] of checkouts.entries())
      console.log(
        `one idle replica of ${replicaCount} stops in ${times[at]!.sort((a, b) => a - b).join(', ')} ms: ${checkout}`,
      )
  }
}

const checks: Record<string, () => Promise<void>> = {
  interrupt: interruptScripts,
  idle: measureIdleStops,
  slow: stopWithSlowFunction,
  moments: stopAtManyMoments,
}
const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(checks)
try {
  for (const name of names)
    await (checks[name] ?? assert.fail(`${name} is none of ${Object.keys(checks).join(', ')}`))()
} finally {
  rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
}
