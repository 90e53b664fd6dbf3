/**
 * Kinds of programs, by what they and their libraries do at a stop signal. Each runs with Conclave if the variable DATA is
 * set, and otherwise without it.
 */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { nextPackages, quietNext } from '../../../package/install/dev-servers.ts'
import { run, type Project } from '../../../package/install/project.ts'
import { asProcessOne } from '../../../support/processes/process-one.ts'
import { readText } from '../../../support/source-files.ts'
import { installKnown } from '../web-rollouts/services.ts'

/** An exit code, a signal, or a process that must be killed. */
export type Ending = number | NodeJS.Signals | 'runs on'

export interface Kind {
  /** Writes the program, and returns the arguments of Node. */
  readonly prepare: (project: Project) => Promise<readonly string[]>
  readonly ending: Ending
  /** Only set where Node would never end the process. */
  readonly endingWithout?: Ending
  /** What the program's own cleanup prints. With Conclave, that follows the end of the job. */
  readonly cleanup?: string
  /** The start of the command. */
  readonly prefix?: readonly string[]
  /** True if the signal goes to all its processes, as systemd sends it. */
  readonly isGroup?: boolean
  readonly env?: NodeJS.ProcessEnv
}

export const downloadBytes = 24 << 20
export const [requestMs, jobMs] = [2_000, 4_000]

/** `/job` starts the job, `/slow` takes a lock after a while, and `/download` answers in one piece. */
const work = `
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms))
export const source = process.env.DATA && { id: 1, dir: process.env.DATA, ensemble: 'standalone' }
export const port = Number(process.env.PORT)
export function answering(app) {
  const job = app?.schedule('report', '0 0 1 1 *', async () => {
    console.log('the job has begun')
    await sleep(${jobMs})
    await app.counter('reports').add(1)
    console.log('the job has ended')
  })
  return async (url) => {
    if (url.endsWith('/download')) return Buffer.alloc(${downloadBytes})
    if (url.endsWith('/job')) await job?.runNow()
    if (!url.endsWith('/slow')) return 'done'
    console.log('the request has begun')
    await sleep(${requestMs})
    return (await app?.lock('till', () => 'paid')) ?? 'paid'
  }
}`

function written(packages: readonly string[], program: string): Kind['prepare'] {
  return async (project) => {
    await installKnown(project, packages)
    project.write('work.mjs', work)
    project.write('service.mjs', `import { answering, port, source } from './work.mjs'\n${program}`)
    return ['service.mjs']
  }
}

const joining = `
  const answer = answering(source && (await (await import('conclave')).join(source, '/shop')))
  const { createServer } = await import('node:http')
  const server = createServer(async ({ url }, response) => response.end(await answer(url)))
  server.listen(port, '127.0.0.1')`

const plain = (addition = '', ...packages: readonly string[]): Kind['prepare'] =>
  written(packages, `${joining}\n${addition}`)

const cleanup = 'the cleanup runs'
const cleanUp = `console.log('${cleanup}')`

const fastify = `
  import { fastify } from 'fastify'
  const server = fastify()
  if (source) await server.register((await import('conclave/fastify')).conclave, { path: '/shop', source })
  const answer = answering(server.conclave)
  server.get('/*', ({ url }) => answer(url)).addHook('onClose', async () => ${cleanUp})
  await server.listen({ port, host: '127.0.0.1' })`

const nest = `
  import { Module } from '@nestjs/common'
  import { NestFactory } from '@nestjs/core'
  const imports = source ? [(await import('conclave/nest')).ConclaveModule.forRoot({ path: '/shop', source })] : []
  class Shop { onModuleDestroy() { ${cleanUp} } }
  Module({ imports })(Shop)
  const service = await NestFactory.create(Shop, { logger: false })
  const answer = answering(source && service.get((await import('conclave/recipes')).App))
  service.use(async ({ url }, response) => response.end(await answer(url)))
  await service.enableShutdownHooks().listen(port, '127.0.0.1')`

async function next(project: Project): Promise<readonly string[]> {
  await project.install(nextPackages)
  mkdirSync(join(project.folder, 'app/[name]'), { recursive: true })
  project.write('work.mjs', work)
  project.write('next.config.mjs', readText('examples/next/next.config.mjs'))
  const route = `
    import { answering, source } from '../../work.mjs'
    const start = async () => answering(source && (await (await import('conclave')).join(source, '/shop')))
    export const GET = async ({ url }) => new Response(await (await (globalThis.answer ??= start()))(url))`
  project.write('app/[name]/route.js', route)
  const options = { cwd: project.folder, env: quietNext }
  await run('node', ['node_modules/next/dist/bin/next', 'build'], options)
  return ['.next/standalone/server.js']
}

const closing = `process.on('SIGTERM', () => server.close(() => ${cleanUp}))`
const withGrace = "import closeWithGrace from 'close-with-grace'\n"
const telemetry = '@opentelemetry/auto-instrumentations-node'
/** Without these, it would ask the metadata services of clouds, and send to a collector. */
const offlineTelemetry = {
  NODE_OPTIONS: `--require ${telemetry}/register`,
  OTEL_NODE_RESOURCE_DETECTORS: 'none',
  OTEL_TRACES_EXPORTER: 'none',
  OTEL_METRICS_EXPORTER: 'none',
  OTEL_LOGS_EXPORTER: 'none',
}
const traced = (addition = ''): Kind['prepare'] => plain(addition, telemetry, '@opentelemetry/api')

export const kinds: Readonly<Record<string, Kind>> = {
  'no-listener': { prepare: plain(), ending: 'SIGTERM' },
  close: { prepare: plain(closing), ending: 0, cleanup },
  'close-and-exit': {
    prepare: plain(
      `process.on('SIGTERM', () => server.close(() => (${cleanUp}, process.exit(3))))`,
    ),
    ending: 3,
    cleanup,
  },
  nest: {
    prepare: written(
      [
        ...['common', 'core', 'platform-express', 'schedule'].map((name) => `@nestjs/${name}`),
        'reflect-metadata',
        'rxjs',
      ],
      nest,
    ),
    ending: 'SIGTERM',
    cleanup,
  },
  fastify: { prepare: written(['fastify'], fastify), ending: 'SIGTERM', cleanup },
  'fastify-with-grace': {
    prepare: written(
      ['fastify', 'close-with-grace'],
      `${withGrace}${fastify}\ncloseWithGrace(() => server.close())`,
    ),
    ending: 0,
    cleanup,
  },
  next: { prepare: next, ending: 143, env: { ...quietNext, HOSTNAME: '127.0.0.1' } },
  terminus: {
    prepare: plain(
      `import { createTerminus } from '@godaddy/terminus'
      createTerminus(server, { timeout: 10_000, onSignal: async () => ${cleanUp} })`,
      '@godaddy/terminus',
    ),
    ending: 'SIGTERM',
    cleanup,
  },
  'close-with-grace': {
    prepare: plain(
      `${withGrace}closeWithGrace(() => new Promise((done) => server.close(done)).then(() => ${cleanUp}))`,
      'close-with-grace',
    ),
    ending: 0,
    cleanup,
  },
  'signal-exit': {
    prepare: plain(`import { onExit } from 'signal-exit'\nonExit(() => ${cleanUp})`, 'signal-exit'),
    ending: 'SIGTERM',
    cleanup,
  },
  opentelemetry: { prepare: traced(), ending: 'runs on', env: offlineTelemetry },
  'opentelemetry-and-close': {
    prepare: traced(closing),
    ending: 0,
    cleanup,
    env: offlineTelemetry,
  },
  cluster: {
    prepare: written(
      [],
      `import cluster from 'node:cluster'\nif (cluster.isPrimary) cluster.fork()\nelse {${joining}\n}`,
    ),
    ending: 'SIGTERM',
    isGroup: true,
  },
  'cluster-primary': {
    prepare: written(
      [],
      `import cluster from 'node:cluster'\nif (cluster.isPrimary) cluster.fork()\nelse {${joining}\n}`,
    ),
    ending: 'SIGTERM',
  },
  'process-1': { prepare: plain(), ending: 143, endingWithout: 'runs on', prefix: asProcessOne },
  'process-1-and-close': { prepare: plain(closing), ending: 0, cleanup, prefix: asProcessOne },
}
