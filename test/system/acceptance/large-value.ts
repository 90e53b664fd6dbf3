/**
 * Replaces a value of 32 MiB again and again, and kills other writers in the middle of their uploads. No reader may see a
 * mix or lose its session, and no chunk may be left. On three peers, and on an Apache ZooKeeper with its defaults.
 */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { connect, type Session } from 'conclave'
import { buildProgram, root } from '../../simulated/mutants/plant.ts'
import { startApacheZooKeeper } from '../../support/processes/apache-zookeeper.ts'
import { Ensemble } from '../../support/processes/ensemble.ts'
import { nodeCommand, ServiceProcess } from '../../support/processes/service-process.ts'
import { until } from '../../support/processes/waiting.ts'
import type {
  Replaced,
  ValueProcessOptions,
  ValueReport,
  ValueRequest,
} from './large-value-process.ts'
import type { Program } from './programs.ts'

type ValueProcess = ServiceProcess<ValueRequest>
type Say = (line: string) => void

const source = 'test/system/acceptance/large-value-process.ts'
const path = '/acceptance/values/table'
const mib = 32
/** The chunks of such a value: gzip leaves 24 MiB and a little. */
const chunkCount = 97

/** The processes of one run that have no peer. */
class Clients {
  readonly #program: URL
  readonly #servers: string
  readonly #all: ValueProcess[] = []

  constructor(program: URL, servers: string) {
    this.#program = program
    this.#servers = servers
  }

  async start(isLarge = true): Promise<ValueProcess> {
    const options: ValueProcessOptions = { source: `zk://${this.#servers}`, isLarge }
    const client = new ServiceProcess<ValueRequest>({ command: commandOf(this.#program, options) })
    this.#all.push(client)
    await client.nextNotice()
    return client
  }

  connect(): Promise<Session> {
    return connect(`zk://${this.#servers}`)
  }

  async end(): Promise<void> {
    await Promise.all(this.#all.map((client) => client.kill()))
  }
}

export const largeValue: Program = async (_, say) => {
  const program = await bundled()
  const ensemble = await Ensemble.start<ValueRequest>({
    parent: process.env['ACCEPTANCE_DIR'],
    launch: ({ options, clientPort: port }) => ({
      command: commandOf(program, { source: { ...options, zookeeper: { port } }, isLarge: true }),
    }),
    started: (member) => member.process.nextNotice(),
  })
  const clients = new Clients(program, ensemble.servers)
  try {
    const hosts = ensemble.members.map((member) => member.process)
    await check(clients, hosts, 20, say)
  } finally {
    await clients.end()
    await ensemble.end()
  }
}

export const largeValueOnApache: Program = async (_, say) => {
  const program = await bundled()
  const place = await Ensemble.create({ count: 1, launch: () => ({ command: [] }) })
  const server = await startApacheZooKeeper(join(place.directory, 'apache'), {
    settings: { clientPort: place.member(1).clientPort, clientPortAddress: '127.0.0.1' },
    java: [],
  })
  const clients = new Clients(program, `127.0.0.1:${server.port}`)
  try {
    await check(clients, [await clients.start(), await clients.start()], 3, say)
  } finally {
    await clients.end()
    await server.close()
    await place.end()
  }
}

async function bundled(): Promise<URL> {
  const file = `${root}node_modules/.cache/acceptance/large-value-process.mjs`
  await buildProgram([], file, source)
  return new URL(`file://${file}`)
}

function commandOf(program: URL, options: ValueProcessOptions): string[] {
  // Without the options of this Node: a bundle needs none.
  return [process.execPath, ...nodeCommand(program, JSON.stringify(options)).slice(-2)]
}

const reportOf = (one: ValueProcess): Promise<ValueReport> => one.ask({ type: 'report' })

async function check(clients: Clients, readers: ValueProcess[], count: number, say: Say) {
  await using session = await clients.connect()
  const plain = await clients.start(false)
  const times: number[] = []
  for (let round = 0; round < count; round += 1) {
    const writer = readers[round % readers.length]!
    const { tookMs, code } = await writer.ask<Replaced>({ type: 'replace', mib })
    assert.equal(code, undefined)
    times.push(Math.round(tookMs))
    // After each fourth round, the last one among them: then only the readers can sweep.
    if ((count - round) % 4 !== 1) continue
    const left = await killDuringUpload(await clients.start(), session, (round * 37) % chunkCount)
    say(`after replacement ${round + 1}, a writer was killed with ${left} chunks written`)
  }
  const medianMs = times.sort((a, b) => a - b)[count >> 1]
  say(`${mib} MiB replaced ${count} times, median ${medianMs} ms`)
  await until('no chunk is left', async () => (await session.children(path)).length === 2)
  say(`left: ${(await session.children(path)).join(', ')}`)
  await checkReaders(readers, count, say)
  const { generations, errors } = await reportOf(plain)
  assert.deepEqual(generations, [0])
  say(`a reader without \`large\` keeps its value, and reports: ${errors.at(-1) ?? assert.fail()}`)
  await checkLimit(readers[0]!, session, say)
}

/** Lets the writer begin, and kills it once it has written this many chunks. Returns how many it has written. */
async function killDuringUpload(writer: ValueProcess, session: Session, chunks: number) {
  const before = await session.children(path, { read: 'linearizable' })
  const asked = writer.ask({ type: 'replace', mib }).catch(() => undefined)
  const written = async (): Promise<number> => {
    const names = await session.children(path)
    const upload = names.find((name) => name.startsWith('chunks-') && !before.includes(name))
    return upload === undefined
      ? 0
      : ((await session.exists(`${path}/${upload}`))?.numChildren ?? 0)
  }
  await until('the writer uploads', async () => (await written()) > chunks)
  await writer.kill()
  await asked
  return written()
}

async function checkReaders(readers: ValueProcess[], count: number, say: Say): Promise<void> {
  const latest = async (): Promise<Set<number>> =>
    new Set((await Promise.all(readers.map(reportOf))).map((one) => one.generations.at(-1) ?? 0))
  await until('all have the last value', async () => {
    const generations = await latest()
    return generations.size === 1 && Math.min(...generations) >= count
  })
  for (const report of await Promise.all(readers.map(reportOf))) {
    const { generations, mixCount, lossCount, errors, maxRssMib } = report
    say(
      `a reader saw ${generations.length - 1} values: ${mixCount} mixes, ${lossCount} sessions ` +
        `suspended or lost, ${errors.length} errors, at most ${maxRssMib.toFixed(0)} MiB`,
    )
    assert.deepEqual([mixCount, lossCount, errors], [0, 0, []])
    assert.deepEqual(
      generations,
      [...new Set(generations)].sort((a, b) => a - b),
    )
  }
}

/** A writer must refuse 65 MiB, and a reader one chunk that expands to 512 MiB. */
async function checkLimit(member: ValueProcess, session: Session, say: Say): Promise<void> {
  const before = await session.exists(path, { read: 'linearizable' })
  const { tookMs, code } = await member.ask<Replaced>({ type: 'replace', mib: 65 })
  assert.equal(code, 'LIMIT_EXCEEDED')
  assert.deepEqual(await session.exists(path, { read: 'linearizable' }), before)
  say(`65 MiB is refused after ${tookMs.toFixed(0)} ms, without a write`)

  const bomb = Buffer.concat(Array<Buffer>(64).fill(gzipSync(Buffer.alloc(8 * 2 ** 20))))
  const sha256 = createHash('sha256').update(bomb).digest('hex')
  await session
    .txn()
    .create(`${path}/chunks-bomb`)
    .create(`${path}/chunks-bomb/0`, bomb)
    .set(path, `conclave-large-value id=bomb chunks=1 bytes=${2 ** 26} sha256=${sha256}`)
    .commit()
  await until('the reader reports it', async () => (await reportOf(member)).errors.length > 0)
  const [error = ''] = (await reportOf(member)).errors
  assert.match(error, /expand to more than/)
  say(`${bomb.length} bytes that expand to 512 MiB: ${error}`)
}
