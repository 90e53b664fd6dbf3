/** Records all traffic between two replicas and a client. With only a secret, it has no key, value or message. */
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync } from 'node:fs'
import { connect, createServer, type AddressInfo, type Server } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { frameHeaderBytes } from '../../../packages/net/src/frame.ts'
import { decodeHello } from '../../../packages/net/src/handshake/hello.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { until } from '../../support/processes/waiting.ts'
import type { Project } from './project.ts'

const host = '127.0.0.1'
const names = ['first', 'second', 'client']
const privateTexts = ['key', 'value', 'logged-message', 'direct-message'].flatMap((kind) =>
  names.map((name) => `private-${kind}-of-${name}`),
)

/** Each process sends its texts, and prints `complete` once it has those of the others. */
const programOf = (name: string, options: object): string => `
import { setTimeout as sleep } from 'node:timers/promises'
import { join } from 'conclave/recipes'

const app = await join(${JSON.stringify(options)}, '/shop')
console.log('joined')
const missing = new Set(${JSON.stringify(privateTexts.filter((text) => !text.endsWith(name)))})
const [map, patience] = [app.map('texts'), { timeoutMs: 30_000 }]
const carriers = { logged: app.channels('logged'), direct: app.channels('direct', { direct: true }) }
for (const channels of Object.values(carriers)) await channels.subscribe('all', (text) => missing.delete(text), { onGap() {} })
await map.set('private-key-of-${name}', 'private-value-of-${name}', patience)
for (;;) {
  for (const [kind, channels] of Object.entries(carriers)) await channels.publish('all', 'private-' + kind + '-message-of-${name}')
  for (const key of ${JSON.stringify(names.map((one) => `private-key-of-${one}`))}) {
    if (missing.delete(await map.get(key, patience))) missing.delete(key)
  }
  if (missing.size === 0) console.log('complete')
  await sleep(200)
}
`

/** Forwards connections to a port, and adds the chunks of each direction to `streams`. */
async function startRecorder(port: number, streams: Buffer[][]): Promise<Server> {
  const server = createServer((near) => {
    const far = connect(port, host)
    for (const [from, to] of [[near, far] as const, [far, near] as const]) {
      const chunks: Buffer[] = []
      streams.push(chunks)
      from.setNoDelay().on('data', (chunk: Buffer) => chunks.push(chunk))
      from.on('error', () => to.destroy()).pipe(to)
    }
  })
  await once(server.listen(0, host), 'listening')
  return server
}

/** Runs the three processes. The replicas publish the addresses of recorders, so no connection can avoid those. */
async function record(
  project: Project,
  command: readonly string[],
  secret?: string,
): Promise<Buffer[]> {
  const newFolder = (): string => mkdtempSync(join(project.folder, 'run-'))
  const discover = pathToFileURL(newFolder()).href
  const streams: Buffer[][] = []
  const recorders: Server[] = []
  const running: { readonly child: ChildProcess; readonly ended: Promise<unknown> }[] = []
  const printed = new Map<string, string>()
  const start = (name: string, options: object): void => {
    project.write(`${name}.mjs`, programOf(name, { ...options, secret }))
    const child = project.startWith(command, `${name}.mjs`, newFolder())
    running.push({ child, ended: once(child, 'close') })
    for (const output of [child.stdout, child.stderr])
      output?.on('data', (text) => printed.set(name, `${printed.get(name) ?? ''}${String(text)}`))
  }
  const untilPrinted = (name: string, line: string): Promise<unknown> =>
    until(
      `${name} prints ${line}, ${secret ? 'with' : 'without'} a secret`,
      () => printed.get(name)?.includes(`${line}\n`) === true,
    ).catch((cause: unknown) => assert.fail(`${String(cause)}\n${[...printed].join('\n')}`))
  try {
    for (const [index, port] of (await freePorts(2)).entries()) {
      const recorder = await startRecorder(port, streams)
      recorders.push(recorder)
      const address = `${host}:${(recorder.address() as AddressInfo).port}`
      start(names[index]!, { dir: 'data', ensemble: { discover, address }, listen: { host, port } })
      await untilPrinted(names[index]!, 'joined')
    }
    start('client', { ensemble: discover, replica: false })
    for (const name of names) await untilPrinted(name, 'complete')
  } finally {
    for (const { child } of running) child.kill('SIGKILL')
    await Promise.all(running.map(({ ended }) => ended))
    for (const recorder of recorders) recorder.close()
  }
  return streams.map((chunks) => Buffer.concat(chunks))
}

const readableIn = (streams: readonly Buffer[]): string[] =>
  privateTexts.filter((text) => streams.some((bytes) => bytes.includes(text)))

export async function checkRecording(project: Project, command: readonly string[]): Promise<void> {
  // Shows that the recorders would find every text.
  assert.deepEqual(readableIn(await record(project, command)), privateTexts)

  const streams = await record(project, command, 'the secret of this recording')
  const purposes = streams.map((bytes) => decodeHello(bytes.subarray(frameHeaderBytes))?.purpose)
  for (const purpose of ['liveness', 'data', 'relay', 'client', 'relay-client'] as const)
    assert.ok(purposes.includes(purpose), `no connection for ${purpose} was recorded`)
  assert.deepEqual(readableIn(streams), [])
}
