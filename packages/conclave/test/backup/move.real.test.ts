/** U21: a running service moves between two folders, and its replicas fail during the rollout. */
import { fileURLToPath, pathToFileURL } from 'node:url'
import { Archive, FolderObjectStore } from '@conclave/storage'
import type { Peer } from 'conclave'
import { moveBackup } from 'conclave/backup'
import { expect, test } from 'vitest'
import { atOnce, openReplica, patience, secret } from '../discovery/replicas.ts'
import { temporaryFolder } from '../workspace.ts'

const newUrl = async (): Promise<string> => pathToFileURL(await temporaryFolder()).href
const archiveAt = (url: string) => new Archive(new FolderObjectStore(fileURLToPath(url)), () => 1)
const headAt = async (url: string) => (await archiveAt(url).readHead()).head

async function start(ensemble: string): Promise<Peer> {
  return openReplica({
    ensemble,
    secret,
    dir: await temporaryFolder(),
    listen: { host: '127.0.0.1' },
  })
}

async function create(peer: Peer, path: string): Promise<void> {
  await using session = await peer.session()
  await session.create(path)
}

async function namesAt(peer: Peer): Promise<string[]> {
  await using session = await peer.session()
  const children = await session.children('/')
  return children.filter((name) => name !== 'zookeeper').toSorted()
}

/** Writes meanwhile, so that the command soon sees that the service runs. */
async function moveRunning(peer: Peer, from: string, to: string): Promise<void> {
  await using session = await peer.session()
  const moving = moveBackup(from, to).then(() => true)
  while (!(await Promise.race([moving, session.set('/before', 'busy').then(() => false)])));
}

/** Returns a service of one replica whose data is copied. */
async function copiedService() {
  const [former, next] = [await newUrl(), await newUrl()]
  const old = await start(former)
  await create(old, '/before')
  await moveRunning(old, former, next)
  return { former, next, old }
}

const expectWait = (peer: Peer, text: string) =>
  expect.poll(() => peer.status().reason, patience).toContain(text)

test('after a crash in the rollout, both URLs wait until the command has completed the copy', async () => {
  const { former, next, old } = await copiedService()
  const joined = await start(next)
  await create(joined, '/during')
  await Promise.all([old.close(atOnce), joined.close(atOnce)])

  const [stale, waiting] = [await start(former), await start(next)]
  await expectWait(stale, `has been moved to ${next}`)
  await expectWait(waiting, 'run `conclave backups move` again')
  await moveBackup(former, next)

  expect(await namesAt(waiting)).toEqual(['before', 'during'])
  expect(stale.status().ready).toBe(false)
}, 120_000)

test('a leader completes the copy, and a rollback then waits for a move back', async () => {
  const { former, next, old } = await copiedService()
  const joined = await start(next)
  await create(joined, '/during')
  await old.close()
  await create(joined, '/after')
  await expect.poll(async () => (await headAt(next))?.copiedFrom, patience).toBeUndefined()

  const rolledBack = await start(former)
  await expectWait(rolledBack, `has been moved to ${next}`)
  await moveRunning(joined, next, former)

  await rolledBack.ready()
  await joined.close()
  await create(rolledBack, '/back')
  expect(await namesAt(rolledBack)).toEqual(['after', 'back', 'before', 'during'])
}, 120_000)

test('a move is called off by a move back, while the service runs', async () => {
  const { former, next, old } = await copiedService()
  await create(old, '/later')
  await expect(moveBackup(next, await newUrl())).rejects.toThrow('is an incomplete copy')
  await moveBackup(next, former)
  await old.close()

  expect(await namesAt(await start(former))).toEqual(['before', 'later'])
  expect((await headAt(next))?.movedTo).toEqual({ label: former, isSealed: true })
}, 120_000)

test('a leader at sealed storage hands over to a replica with the new URL', async () => {
  const { former, next, old } = await copiedService()
  const joined = await start(next)
  await create(joined, '/during')
  const archive = archiveAt(former)
  await expect
    .poll(async () => {
      const found = await archive.readHead()
      const movedTo = { label: next, isSealed: true }
      return found.head && archive.writeHead({ ...found.head, movedTo }, found.version)
    })
    .toBeTruthy()

  await expect.poll(() => joined.status().role, patience).toBe('leader')
  await create(old, '/after')
  expect(await namesAt(joined)).toEqual(['after', 'before', 'during'])
}, 120_000)
