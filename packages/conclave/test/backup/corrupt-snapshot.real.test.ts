/** Real peers whose snapshot turns corrupt while their tree or their log is intact. */
import { mkdirSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { OpenOptions, Peer } from 'conclave'
import { inspectBackup, readDirectory } from 'conclave/backup'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ensembleOptions, openPeer, temporaryFolder } from '../workspace.ts'

const value = 'a value that the disk will change'

function snapshotWarnings(): string[] {
  const messages: string[] = []
  const onWarning = ({ code, message }: Error & { code?: string }): void => {
    if (code === 'CONCLAVE_SNAPSHOT_CORRUPT') messages.push(message)
  }
  process.on('warning', onWarning)
  onTestFinished(() => void process.off('warning', onWarning))
  return messages
}

/** Leaves a stopped peer whose snapshot has `value`. */
async function written(options: OpenOptions): Promise<void> {
  const peer = await openPeer(options)
  const session = await peer.session()
  await session.create('/kept', value)
  await session.close()
  await inspectBackup(peer.backup())
  await peer.close()
}

async function standalone(): Promise<OpenOptions> {
  const options = { id: 1, dir: await temporaryFolder(), ensemble: 'standalone' } as const
  await written(options)
  return options
}

function tableWithValue(dir: string): string {
  const database = join(dir, 'snapshot', '1')
  const tables = readdirSync(database).filter((name) => name.endsWith('.ldb'))
  return tables
    .map((name) => join(database, name))
    .find((one) => readFileSync(one).includes(value))!
}

function rot(dir: string): void {
  const table = tableWithValue(dir)
  const bytes = readFileSync(table)
  bytes.write('A', bytes.indexOf(value))
  writeFileSync(table, bytes, { flag: 'r+' })
}

async function keptBy(peer: Peer): Promise<string> {
  return Buffer.from((await (await peer.session()).get('/kept')).data).toString()
}

test('a backup of a corrupt snapshot fails, and the next one has all data', async () => {
  const [options, warnings] = [await standalone(), snapshotWarnings()]
  const peer = await openPeer(options)
  const session = await peer.session()
  rot(options.dir)

  await expect(inspectBackup(peer.backup())).rejects.toThrow(/rebuilds it from memory/)
  for (let count = 0; count < 20; count += 1) await session.create(`/meanwhile-${count}`)
  await session.close()
  const { digest } = await inspectBackup(peer.backup())

  await peer.close()
  expect(await readDirectory(options.dir)).toMatchObject({ digest })
  expect(warnings).toEqual([expect.stringContaining('No data is lost')])
})

test('a peer that closes right after it has found corruption leaves an intact directory', async () => {
  const options = await standalone()
  const peer = await openPeer(options)
  rot(options.dir)

  await expect(inspectBackup(peer.backup())).rejects.toThrow(/CRC/)
  await peer.close()

  expect((await readDirectory(options.dir)).children('/')).toContain('kept')
})

test('a checkpoint that finds a truncated table does not stop the peer', async () => {
  const options = await standalone()
  const peer = await openPeer(options)
  await (await peer.session()).create('/later')
  truncateSync(tableWithValue(options.dir), 10)

  await inspectBackup(peer.backup())
  await peer.close()

  expect((await readDirectory(options.dir)).children('/')).toEqual(['kept', 'later', 'zookeeper'])
})

test('a leader with a corrupt snapshot fills a new peer', async () => {
  const [first, second] = await ensembleOptions(2, {
    limits: { maxRetainedBytes: 1, maxWindowBytes: 1 },
  })
  const [own, other] = first!.ensemble as { id: number; host: string; port: number }[]
  const alone = { ...first!, ensemble: [own!] }
  await written(alone)
  const [leader, warnings] = [await openPeer(alone), snapshotWarnings()]
  await leader.reconfigure({ add: [{ ...other!, role: 'observer' }] })
  await inspectBackup(leader.backup())
  rot(alone.dir)

  const newcomer = await openPeer({ ...second!, ensemble: [own!, { ...other!, role: 'observer' }] })

  expect(await keptBy(newcomer)).toBe(value)
  expect(warnings).toHaveLength(1)
})

test('the bucket gets the rebuilt snapshot', async () => {
  const [options, folder] = [await standalone(), await temporaryFolder()]
  const [bucket, warnings] = [join(folder, 'bucket'), snapshotWarnings()]
  // The first upload has to wait until the snapshot is corrupt.
  writeFileSync(bucket, '')
  const backup = `file://${bucket}`
  const peer = await openPeer({ ...options, backup })
  rot(options.dir)
  rmSync(bucket)
  mkdirSync(bucket)

  await vi.waitFor(() => expect(warnings).toHaveLength(1), 60_000)
  await peer.close({ timeoutMs: 60_000 })

  expect(await keptBy(await openPeer({ ...options, dir: join(folder, 'new'), backup }))).toBe(value)
})

test('a start replays a complete log in place of a corrupt snapshot', async () => {
  const [options, warnings] = [await standalone(), snapshotWarnings()]
  await (await openPeer(options)).close()
  rot(options.dir)

  const peer = await openPeer(options)

  expect(await keptBy(peer)).toBe(value)
  expect(warnings).toEqual([expect.stringContaining('replays its log')])
  expect(readdirSync(join(options.dir, 'corrupt-snapshot'))).toEqual(['1'])
})
