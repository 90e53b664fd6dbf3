/**
 * A real Apache ZooKeeper is killed while it writes and takes a snapshot. The import of its files must equal the tree that
 * it serves after its own restart. And the files of an ensemble with several epochs are imported, but not without one
 * of their logs.
 */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import {
  createWriteStream,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { connect, open, type Session, type Stat } from 'conclave'
import { importZooKeeper, inspectBackup, readDirectory, restore } from 'conclave/backup'
import {
  apacheLaunch,
  untilServing,
  type ApacheVersion,
} from '../../support/processes/apache-zookeeper.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { ServiceProcess } from '../../support/processes/service-process.ts'
import { sleep, until } from '../../support/processes/waiting.ts'
import type { Program } from './programs.ts'

interface Trial {
  readonly version: ApacheVersion
  readonly znodeCount: number
  readonly compression?: 'gz' | 'snappy'
}

const fullTrials: readonly Trial[] = [
  { version: '3.5.10', znodeCount: 10_000 },
  { version: '3.8.0', znodeCount: 10_000, compression: 'gz' },
  { version: '3.9.5', znodeCount: 10_000, compression: 'snappy' },
  { version: '3.9.5', znodeCount: 100_000 },
  { version: '3.9.5', znodeCount: 1_000_000 },
]
const shortTrial: Trial = { version: '3.9.5', znodeCount: 2_000, compression: 'snappy' }
/** So long that no session expires, and no container is deleted, before the trees are compared. */
const patienceMs = 3_600_000
const auth = [{ scheme: 'digest', proof: 'ann:secret' }]
const perParent = 500

export const zooKeeperImport: Program = async ({ checksTime }, say) => {
  const tookMs: number[] = []
  for (const version of checksTime
    ? (['3.5.10', '3.8.0', '3.9.5'] as const)
    : (['3.9.5'] as const)) {
    await inFolder((folder) => loseLogs(version, folder, say))
  }
  for (const trial of checksTime ? fullTrials : [shortTrial]) {
    tookMs.push(await inFolder((folder) => runTrial(trial, folder, say)))
  }
  const [small, large] = tookMs.slice(-2)
  if (small === undefined || large === undefined) return
  say(`ten times the znodes took ${(large / small).toFixed(1)} times as long`)
  assert.ok(large <= 12 * small, 'the time of an import grows with the znodes, and no faster')
}

async function inFolder<T>(run: (folder: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-import-'))
  try {
    return await run(folder)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Two servers are restarted twice. Each epoch has a log of its own, and the zxids do not show that one is missing. */
async function loseLogs(
  version: ApacheVersion,
  folder: string,
  say: (line: string) => void,
): Promise<void> {
  const ports = await freePorts(6)
  const lines = {
    'server.1': `127.0.0.1:${ports[2]}:${ports[3]}`,
    'server.2': `127.0.0.1:${ports[4]}:${ports[5]}`,
  }
  const common = {
    ...lines,
    tickTime: 500,
    initLimit: 120,
    syncLimit: 60,
    clientPortAddress: '127.0.0.1',
  }
  const start = async (id: number): Promise<ServiceProcess> => {
    const settings = { ...common, clientPort: ports[id - 1]! }
    const java = ['-XX:TieredStopAtLevel=1', '-Dzookeeper.preAllocSize=1024']
    return new ServiceProcess(
      await apacheLaunch(join(folder, `${id}`), { settings, java, version }, id),
    )
  }
  for (const epoch of [1, 2, 3]) {
    const servers = [await start(1), await start(2)]
    try {
      await untilServing(ports[0]!)
      await using session = await sessionAt(ports[0]!)
      await session.create(`/größe-${epoch}`)
      if (epoch === 1) await session.create('/counter')
      await session.set('/counter', `${epoch}`)
    } finally {
      await Promise.all(servers.map((server) => server.kill()))
    }
  }
  const countOf = async (id: number): Promise<number> =>
    (await inspectBackup(importZooKeeper({ dataDir: join(folder, `${id}`) }))).znodeCount
  assert.deepEqual([await countOf(1), await countOf(2)], [8, 8])
  const files = join(folder, '1', 'version-2')
  const names = readdirSync(files).sort()
  for (const name of names.filter((one) => /^snapshot\.(?!0$)/.test(one))) rmSync(join(files, name))
  assert.equal(await countOf(1), 8, 'the first snapshot and all logs are whole')
  for (const name of names.filter((one) => one.startsWith('log.')).slice(0, 2)) {
    renameSync(join(files, name), join(folder, name))
    await assert.rejects(countOf(1), {
      code: 'BAD_BACKUP',
      message: /A log or a snapshot is missing/,
    })
    renameSync(join(folder, name), join(files, name))
  }
  say(`${version}: three epochs are imported, and refused without the first or the second log`)
}

/** Returns the time of the import. */
async function runTrial(
  trial: Trial,
  folder: string,
  say: (line: string) => void,
): Promise<number> {
  // Two ports, so that no client of the first server changes the tree of the second one.
  const [port = 0, laterPort = 0] = await freePorts(2)
  const [dataDir, dataLogDir] = [join(folder, 'data'), join(folder, 'logs')]
  let server = await startServer(trial, dataDir, dataLogDir, port)
  try {
    const writer = await sessionAt(port)
    await fill(writer, trial.znodeCount)
    await killDuringSnapshot(server, dataDir, [writer, await sessionAt(port)], port)

    const before = fingerprintOf(folder)
    const begunMs = performance.now()
    const file = join(folder, 'imported.backup')
    const onNote = (note: string): void => say(`  ${note.replace(folder, '')}`)
    await pipeline(importZooKeeper({ dataDir, dataLogDir, onNote }), createWriteStream(file))
    const tookMs = performance.now() - begunMs
    assert.equal(fingerprintOf(folder), before, 'the import changes no file of ZooKeeper')
    const place = { id: 1, dir: join(folder, 'peer'), ensemble: 'standalone' } as const
    await restore(file, place)

    server = await startServer(trial, dataDir, dataLogDir, laterPort)
    await using original = await sessionAt(laterPort)
    const count = await compareTrees(original, place.dir)
    await using peer = await open(place)
    await compareNextWrites(original, await peer.session())
    say(`${trial.version}: ${count} znodes are equal; the import took ${Math.round(tookMs)} ms`)
    return tookMs
  } finally {
    await server.kill()
  }
}

function sessionAt(port: number, signal?: AbortSignal): Promise<Session> {
  return connect(`zk://127.0.0.1:${port}`, { auth, signal })
}

async function startServer(
  { version, compression }: Trial,
  dataDir: string,
  dataLogDir: string,
  clientPort: number,
): Promise<ServiceProcess> {
  const timeouts = { minSessionTimeout: patienceMs, maxSessionTimeout: patienceMs }
  const settings = { clientPort, clientPortAddress: '127.0.0.1', dataLogDir, ...timeouts }
  const java = [
    '-Xmx2g',
    '-Dzookeeper.snapCount=3000',
    '-Dzookeeper.preAllocSize=1024',
    '-Dzookeeper.extendedTypesEnabled=true',
    `-Dznode.container.checkIntervalMs=${patienceMs}`,
    `-Dzookeeper.snapshot.compression.method=${compression ?? ''}`,
  ]
  const server = new ServiceProcess(await apacheLaunch(dataDir, { settings, java, version }))
  await untilServing(clientPort)
  return server
}

async function fill(session: Session, count: number): Promise<void> {
  for (const path of ['/bulk', '/busy', '/queue', '/limited']) await session.create(path)
  await session.setQuota('/limited', { hard: { count: 3 } })
  await session.create('/limited/a', 'größe')
  await session.create('/limited/b', 'goes with its session', { mode: 'ephemeral' })
  await session.create('/container', '', { mode: 'container' })
  await session.delete((await session.create('/container/child')).path)
  await session.create('/expiring', '', { mode: { ttlMs: 1 } })
  await session.create('/lasting', '', { mode: { ttlMs: 10 * patienceMs } })
  for (let parent = 0; parent < count / perParent; parent += 1) {
    const txn = session.txn().create(`/bulk/${parent}`)
    for (let child = 1; child < perParent; child += 1) {
      txn.create(`/bulk/${parent}/${child}`, 'x'.repeat(child % 200))
    }
    await txn.commit()
  }
}

/** One round of everything that a log can hold, on znodes that come and go. */
async function churn(session: Session, name: string, round: number): Promise<void> {
  const path = `/busy/${name}-${round % 7}`
  const acl = [
    { permissions: 'all', scheme: 'auth', id: '' },
    { permissions: 'r', scheme: 'ip', id: `10.0.${round % 250}.0/24` },
  ]
  if (await session.exists(path)) await session.delete(path, { recursive: true })
  await session.txn().create(path, 'new').create(`${path}/a`, undefined, { acl }).commit()
  await session.set(`${path}/a`, `round ${round}`)
  await session.setAcl(path, acl)
  await session.create(`${path}/owned`, '', { mode: 'ephemeral' })
  const refused = session.txn().set(path, 'never').check(path, 99).commit()
  await assert.rejects(refused)
  const item = await session.create('/queue/item-', name, { sequential: true })
  if (round % 3 > 0) await session.delete(item.path)
}

async function killDuringSnapshot(
  server: ServiceProcess,
  dataDir: string,
  sessions: readonly Session[],
  port: number,
): Promise<void> {
  const snapshotCount = (): number => readdirSync(join(dataDir, 'version-2')).length
  const wanted = snapshotCount() + 3
  const repeat = async (act: (round: number) => Promise<void>): Promise<void> => {
    for (let round = 0; server.isUp; round += 1) await act(round)
  }
  const writers = Array.from({ length: 16 }, (_, at) =>
    repeat((round) => churn(sessions[at % sessions.length]!, `w${at}`, round)),
  )
  const killed = new AbortController()
  const visitors = repeat(async () => {
    const visitor = await sessionAt(port, killed.signal)
    await visitor
      .create('/busy/visitor-', '', { mode: 'ephemeral', sequential: true, signal: killed.signal })
      .finally(() => visitor.close({ timeoutMs: 10_000 }))
  })
  let failure: unknown
  for (const one of [...writers, visitors]) one.catch((error: unknown) => (failure ??= error))
  while (snapshotCount() < wanted) {
    assert.ifError(failure)
    await sleep(1)
  }
  await server.kill()
  killed.abort()
  for (const session of sessions) session.close({ timeoutMs: 1 }).catch(() => undefined)
}

function fingerprintOf(folder: string): string {
  const hash = createHash('sha256')
  for (const part of ['data', 'logs'].map((name) => join(folder, name, 'version-2'))) {
    for (const name of readdirSync(part).sort())
      hash.update(name).update(readFileSync(join(part, name)))
  }
  return hash.digest('hex')
}

/** Returns the number of znodes. */
async function compareTrees(original: Session, dir: string): Promise<number> {
  const imported = await readDirectory(dir)
  let count = 0
  const visit = async (path: string): Promise<void> => {
    const names = await original.children(path)
    const paths = names.map((name) => `${path === '/' ? '' : path}/${name}`)
    const own = await original.get(path)
    const children = await Promise.all(paths.map((child) => original.get(child)))
    const kept = paths.filter((_, at) => children[at]?.stat.ephemeralOwner === undefined)
    assert.equal(imported.children(path)?.length, kept.length, `the children of ${path}`)
    await compare(path, own, paths.length - kept.length)
    const leaves = kept.filter((child) => children[paths.indexOf(child)]?.stat.numChildren === 0)
    await Promise.all(leaves.map((leaf) => compare(leaf, children[paths.indexOf(leaf)]!, 0)))
    for (const child of kept) if (!leaves.includes(child)) await visit(child)
  }
  /** The import counts each ephemeral child as deleted. */
  const compare = async (
    path: string,
    { data, stat }: { data: Uint8Array; stat: Stat },
    ephemerals: number,
  ): Promise<void> => {
    count += 1
    if (path === '/zookeeper/config' || path.endsWith('/zookeeper_stats')) return
    const { cversion, numChildren } = stat
    const ended = { cversion: cversion + ephemerals, numChildren: numChildren - ephemerals }
    const { acl } = await original.getAcl(path)
    assert.deepEqual(imported.find(path), { path, data, stat: { ...stat, ...ended }, acl })
  }
  await visit('/')
  assert.equal(imported.znodeCount, count)
  return count
}

async function compareNextWrites(original: Session, imported: Session): Promise<void> {
  const next = (session: Session): ReturnType<Session['create']> =>
    session.create('/queue/item-', '', { sequential: true })
  const [theirs, ours] = [await next(original), await next(imported)]
  assert.equal(ours.path, theirs.path, 'sequential names continue')
  assert.ok(ours.stat.czxid > theirs.stat.czxid, 'zxids continue above')
  await imported.create('/limited/b')
  await assert.rejects(imported.create('/limited/c'), { code: 'QUOTA_EXCEEDED' })
  const areReaped = async (): Promise<boolean> =>
    (await imported.findAll(['/container', '/expiring'])).every((one) => one === undefined)
  await until('the empty container and the expired znode are deleted', areReaped)
  assert.ok(await imported.exists('/lasting'))
}
