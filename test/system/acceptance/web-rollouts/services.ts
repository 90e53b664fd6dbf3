/**
 * The web services of a rollout. Each is the code of its page or example, with one route added: `/pay?ms=N` waits,
 * then takes a lock, and returns a `Payment`.
 */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { transform } from 'esbuild'
import { run, type Project } from '../../../package/install/project.ts'
import { copyNextExample, nextPackages, quietNext } from '../../../package/install/dev-servers.ts'
import { readCode, readText, type Manifest } from '../../../support/source-files.ts'
import { graphqlClient, http2Client, type Client } from './clients.ts'
import { withEventStream, withSocketIo, withWebSockets, type OpenStreams } from './streams.ts'

export interface Service {
  /** Writes the program, and returns its file. It takes PORT, DATA, ENSEMBLE, SECRET and BACKUP. */
  readonly prepare: (project: Project) => Promise<string>
  /** The exit code or the signal with which it ends after SIGTERM. */
  readonly ending: number | string
  /** Default: `httpClient`. */
  readonly clientOf?: (port: number) => Client
  readonly openStreams?: OpenStreams
  /** Also replaces a single replica with a bucket, where a stop without a close loses writes. */
  readonly alsoAlone?: boolean
}

const pay = `
async function pay(app, url) {
  await new Promise((resolve) => setTimeout(resolve, Number(/ms=(\\d+)/.exec(url)[1])))
  const members = await app.lock(crypto.randomUUID(), () => app.members())
  const receipt = await app.counter('receipts').add(1)
  return JSON.stringify({ memberCount: members.length, receipt })
}
`
const settings = `
const { PORT: port, DATA, ENSEMBLE, SECRET, BACKUP } = process.env
const options = { dir: DATA, ensemble: ENSEMBLE, secret: SECRET, backup: BACKUP }
`

/** The versions of the packages that only the acceptance suites need. */
const otherVersions = {
  '@apollo/server': '5.5.4',
  '@godaddy/terminus': '4.12.1',
  '@opentelemetry/auto-instrumentations-node': '0.85.0',
  'close-with-grace': '2.5.0',
  graphql: '16.16.0',
  'signal-exit': '4.1.0',
}

function replaced(text: string, from: string, to: string): string {
  assert.ok(text.includes(from), `the example no longer has ${from}`)
  return text.replace(from, to)
}

/** Returns the block of code of a page that contains `text`. */
function codeWith(text: string, page: string, language: string): string {
  return readCode(page, language).find((block) => block.includes(text)) ?? assert.fail(page)
}

/** Installs the packages in the versions of this checkout. */
export async function installKnown(project: Project, packages: readonly string[]): Promise<void> {
  const { devDependencies = {} } = JSON.parse(readText('package.json')) as Manifest
  const versions: Record<string, string> = { ...otherVersions, ...devDependencies }
  await project.install(packages.map((name) => `${name}@${versions[name]}`))
}

/** Installs the packages, and writes the program as JavaScript. */
export async function written(
  project: Project,
  packages: readonly string[],
  source: string,
): Promise<string> {
  await installKnown(project, packages)
  const tsconfigRaw = { compilerOptions: { experimentalDecorators: true } }
  const withOptions = source.replace("import { source } from './peer.ts'", 'const source = options')
  const { code } = await transform(settings + pay + withOptions, {
    loader: 'ts',
    target: 'node26',
    tsconfigRaw,
  })
  project.write('service.mjs', code)
  return join(project.folder, 'service.mjs')
}

function express(
  project: Project,
  addition = '',
  packages: readonly string[] = [],
): Promise<string> {
  const program = `
    import express from 'express'
    import { join } from 'conclave/recipes'
    const web = express().get('/pay', async ({ url }, response) => response.send(await pay(app, url)))
    const app = await join(options, '/shop')
    const server = web.listen(port, '127.0.0.1')
    ${addition}`
  return written(project, ['express', ...packages], program)
}

function serverSentEvents(project: Project): Promise<string> {
  const addition = `
    ${codeWith('text/event-stream', 'docs/production/stopping.md', 'js')}
    setInterval(() => streams.forEach((response) => response.write('data: tick\\n\\n')), 20)`
  return express(project, addition)
}

function ws(project: Project): Promise<string> {
  const addition = `
    import { WebSocketServer } from 'ws'
    ${codeWith('WebSocketServer', 'docs/production/stopping.md', 'js')}
    setInterval(() => sockets.clients.forEach((socket) => socket.send('tick')), 20)`
  return express(project, addition, ['ws'])
}

function http2(project: Project): Promise<string> {
  const program = `
    import { createServer } from 'node:http2'
    import { join } from 'conclave/recipes'
    const app = await join(options, '/shop')
    const server = createServer(async ({ url }, response) => {
      console.log('begun', url) // The diagnostics channel that logs the others is only for HTTP/1.
      response.end(await pay(app, url))
    }).listen(port, '127.0.0.1')`
  return written(project, [], program)
}

function apollo(project: Project): Promise<string> {
  const program = `
    import { ApolloServer } from '@apollo/server'
    import { startStandaloneServer } from '@apollo/server/standalone'
    import { join } from 'conclave/recipes'
    const app = await join(options, '/shop')
    const server = new ApolloServer({
      typeDefs: 'type Query { unused: Int } type Mutation { pay(url: String!): String! }',
      resolvers: { Mutation: { pay: (_, { url }) => pay(app, url) } },
    })
    await startStandaloneServer(server, { listen: { port, host: '127.0.0.1' } })`
  return written(project, ['@apollo/server', 'graphql'], program)
}

function terminus(project: Project): Promise<string> {
  const program = `
    import { createServer } from 'node:http'
    import { createTerminus } from '@godaddy/terminus'
    import { join } from 'conclave/recipes'
    const app = await join(options, '/shop')
    const server = createServer(async ({ url }, response) => response.end(await pay(app, url)))
    createTerminus(server, { timeout: 10_000 }).listen(port, '127.0.0.1')`
  return written(project, ['@godaddy/terminus'], program)
}

function fastify(project: Project): Promise<string> {
  const route = "server.get('/pay', ({ url }) => pay(server.conclave, url))\n"
  const listen = 'await server.listen({ '
  const program = replaced(
    readText('examples/adapters/fastify.ts'),
    listen,
    `${route}${listen}host: '127.0.0.1', `,
  )
  return written(project, ['fastify'], program)
}

function nest(project: Project): Promise<string> {
  const program = `
    ${replaced(readText('examples/adapters/nest.ts'), 'createApplicationContext(Billing)', 'create(Billing, { logger: false })')}
    import { App } from 'conclave/recipes'
    service.use('/pay', async ({ url }, response) => response.send(await pay(service.get(App), url)))
    await service.listen(port, '127.0.0.1')`
  const parts = ['common', 'core', 'platform-express', 'schedule'].map((name) => `@nestjs/${name}`)
  return written(project, [...parts, 'reflect-metadata', 'rxjs'], program)
}

function socketIo(project: Project): Promise<string> {
  const recovering = 'createAdapter(app), connectionStateRecovery: {}'
  const program = `
    import { createServer } from 'node:http'
    const httpServer = createServer(async ({ url }, response) => response.end(await pay(app, url)))
    ${replaced(codeWith('shutdownSignal', 'docs/frameworks/socket-io.md', 'ts'), 'createAdapter(app)', recovering)}
    io.on('connection', (socket) => socket.emit('welcome'))
    httpServer.listen(port, '127.0.0.1')`
  return written(project, ['socket.io'], program)
}

async function next(project: Project): Promise<string> {
  const cwd = project.folder
  await project.install(nextPackages)
  copyNextExample(project)
  const route = `
    import { conclave } from '../../conclave.js'
    export async function GET({ url }) {
      return new Response(await pay((await conclave()).app, url))
    }`
  mkdirSync(join(cwd, 'app/pay'))
  writeFileSync(join(cwd, 'app/pay/route.js'), route + pay)
  await run('node', ['node_modules/next/dist/bin/next', 'build'], { cwd, env: quietNext })
  return join(cwd, '.next/standalone/server.js')
}

export const services: Readonly<Record<string, Service>> = {
  express: { prepare: express, ending: 'SIGTERM' },
  fastify: { prepare: fastify, ending: 'SIGTERM' },
  nest: { prepare: nest, ending: 'SIGTERM' },
  'socket.io': { prepare: socketIo, ending: 'SIGTERM', openStreams: withSocketIo },
  next: { prepare: next, ending: 143 },
  apollo: { prepare: apollo, ending: 'SIGTERM', clientOf: graphqlClient, alsoAlone: true },
  terminus: { prepare: terminus, ending: 'SIGTERM', alsoAlone: true },
  http2: { prepare: http2, ending: 'SIGTERM', clientOf: http2Client },
  sse: { prepare: serverSentEvents, ending: 'SIGTERM', openStreams: withEventStream },
  ws: { prepare: ws, ending: 'SIGTERM', openStreams: withWebSockets },
}
