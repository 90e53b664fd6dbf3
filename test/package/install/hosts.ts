/**
 * The examples of docs/frameworks with the installed package: two processes of each service, and the third peer here.
 * Checks that no fire runs twice, and that the processes leave in order. And the adapters for metrics.
 */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { open, type Session } from 'conclave'
import { transform } from 'esbuild'
import { hostVersions } from '../../../packages/conclave/src/platform/host-versions.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { until } from '../../support/processes/waiting.ts'
import { readManifest, readText } from '../../support/source-files.ts'
import type { Project } from './project.ts'

const examples = ['node-cron', 'nest', 'fastify']
const { devDependencies = {} } = readManifest('package.json')
const hosts = Object.keys(hostVersions)

/** The versions of the other tests. */
export const newestHosts = [...hosts, '@opentelemetry/sdk-metrics', 'reflect-metadata', 'rxjs'].map(
  (name) => `${name}@${devDependencies[name] ?? ''}`,
)

/** The first version of each range, and what those need. This NestJS is CommonJS. */
export const oldestHosts = [
  ...Object.entries(hostVersions).map(([name, [first]]) => `${name}@${first}`),
  ...['@opentelemetry/sdk-metrics@1.8.0', 'reflect-metadata@0.1.13', 'rxjs@7.8.2'],
]

/** The NestJS between those two. */
export const hostsWithNest11 = [
  ...newestHosts.filter((name) => !name.startsWith('@nestjs/')),
  ...['@nestjs/common@11.1.6', '@nestjs/core@11.1.6', '@nestjs/schedule@6.0.1'],
]

const ofMetrics = `
import assert from 'node:assert/strict'
import { metrics } from '@opentelemetry/api'
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import { open } from 'conclave'
import { instrument, register } from 'conclave/metrics'
import { Registry } from 'prom-client'

const peer = await open({ id: 1, dir: 'data', ensemble: 'standalone' })
await peer.ready()
await peer.session()

const registry = new Registry()
register(peer, registry)
assert.match(await registry.metrics(), /^conclave_\\w+_bucket\\{le="\\+Inf",peer="1"\\} [1-9]/m)

const reader = new MetricReader()
const provider = new MeterProvider({ readers: [reader] })
// The first versions have this method instead of the option.
provider.addMetricReader?.(reader)
metrics.setGlobalMeterProvider(provider)
await instrument(peer)
const { resourceMetrics, errors } = await reader.collect()
assert.deepEqual(errors, [])
assert.ok(resourceMetrics.scopeMetrics[0].metrics.some((metric) => metric.dataPoints.length > 0))
await peer.close()
`

/** A process of a service, with everything that it prints. */
interface Service {
  readonly process: ChildProcess
  readonly lines: string[]
  errors: string
}

/** The project must have the hosts. `read` returns a file of the repository. */
export async function checkHosts(project: Project, read = readText): Promise<void> {
  for (const name of ['peer', ...examples]) {
    await writeExample(project, name, read(`examples/adapters/${name}.ts`))
  }
  project.write('metrics.mjs', ofMetrics)
  await Promise.all([
    ...examples.map((name) => checkHost(project, name)),
    project.runFresh('metrics.mjs'),
  ])
}

const ofOlderHosts = `
import { conclave } from 'conclave/fastify'
import { register } from 'conclave/metrics'
import { ensemble } from 'conclave/testing'
import { join } from 'conclave/recipes'
import fastify from 'fastify'
import client from 'prom-client'

process.on('warning', ({ code, message }) => console.log(code, message))
const group = await ensemble({ peers: 1 })
const app = await join(group.peer(1), '/shop', { clock: group.clock })
register(app, new client.Registry())
const options = { path: '/shop', source: group.peer(1) }
await fastify().register(conclave, options).ready().catch(({ message }) => console.log(message))
await app.close()
await group.close()
`

/** The project must have prom-client 13 and Fastify 3. An adapter that is used with them says so. */
export async function checkOlderHosts(project: Project): Promise<void> {
  project.write('older-hosts.mjs', ofOlderHosts)
  const printed = await project.runFresh('older-hosts.mjs')
  assert.match(printed, /CONCLAVE_HOST_VERSION prom-client 13\.2\.0 is installed/)
  assert.match(printed, /expected '4\.x \|\| 5\.x' fastify version, '3\.29\.5' is installed/)
}

/** Writes an example as JavaScript. Its job runs every second. */
async function writeExample(project: Project, name: string, text: string): Promise<void> {
  const source = text
    .replace("'./peer.ts'", "'./peer.mjs'")
    .replace("'0 3 * * *'", "'* * * * * *'")
    // node-cron has `shutdown` since 4.6.
    .replace(
      'cron.shutdown(5_000)',
      '(cron.shutdown?.(5_000) ?? cron.getTasks().forEach((task) => task.stop()))',
    )
    // The first fires could come before the peers have found each other.
    .replace(
      /, (peer|source)(, join)? }\)]/,
      (_, key: string, join?: string) =>
        `, ${key}, join: { ${join === undefined ? '' : '...join, '}waitForSession: true } })]`,
    )
  const tsconfigRaw = { compilerOptions: { experimentalDecorators: true } }
  const { code } = await transform(source, { loader: 'ts', target: 'node26', tsconfigRaw })
  project.write(`${name}.mjs`, code)
}

async function checkHost(project: Project, name: string): Promise<void> {
  const newFolder = (): string => mkdtempSync(join(project.folder, `${name}-`))
  const ports = await freePorts(3)
  const ENSEMBLE = `${ports.map((port) => `127.0.0.1:${port}`).join()}?volumes=true`
  const env = { ENSEMBLE, PORT: '0' }
  const services = [1, 2].map(() =>
    collect(project.start(`${name}.mjs`, { cwd: newFolder(), env })),
  )
  const peer = await open({ dir: newFolder(), ensemble: ENSEMBLE })
  try {
    const session = await peer.session({ timeoutMs: 60_000 })
    const linesOf = (): string[] => services.flatMap((service) => service.lines)
    const hasFailed = (): boolean => services.some((service) => service.process.exitCode !== null)
    await until(`${name} has run three times`, () => linesOf().length >= 3 || hasFailed())
    const exits = services.map((service) => once(service.process, 'exit'))
    for (const service of services) service.process.kill('SIGTERM')
    const ends = await Promise.all(exits)
    const errors = services.map((service) => service.errors).join('')
    // On a busy machine, the hosts also warn that a fire is late.
    assert.doesNotMatch(errors, /error/i, `${name} has printed ${errors}`)
    for (const end of ends) assert.deepEqual(end, [null, 'SIGTERM'])
    // Without an orderly end, they would stay until their sessions expire.
    assert.deepEqual(await childrenOf(session, '/billing/members'), [], `${name}: members`)
    checkRuns(name, linesOf(), await childrenOf(session, '/billing/fires'))
  } catch (error) {
    const printed = services.map((service) => service.errors).join('')
    throw new Error(`the example ${name} has failed, and has printed:\n${printed}`, {
      cause: error,
    })
  } finally {
    for (const service of services) service.process.kill('SIGKILL')
    await peer.close()
  }
}

/** A fire whose process was asked to end can stay without a run. */
function checkRuns(name: string, lines: readonly string[], fires: readonly string[]): void {
  const fireCount = name === 'fastify' ? new Set(lines).size : fires.length
  const missingCount = fireCount - lines.length
  assert.ok([0, 1].includes(missingCount), `${name}: ${lines.length} runs of ${fireCount} fires`)
}

function collect(process: ChildProcess): Service {
  const service: Service = { process, lines: [], errors: '' }
  process.stdout?.on('data', (text: Buffer) => {
    // NestJS also prints a log.
    service.lines.push(...(text.toString().match(/^report.*$/gm) ?? []))
  })
  process.stderr?.on('data', (text: Buffer) => (service.errors += text.toString()))
  return service
}

/** Reads what the peer here knows: without the others it has no quorum. */
async function childrenOf(session: Session, path: string): Promise<readonly string[]> {
  return (await session.exists(path)) === undefined ? [] : session.children(path)
}
