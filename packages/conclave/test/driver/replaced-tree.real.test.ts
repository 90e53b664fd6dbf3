/** A peer with data receives a snapshot, on a real LevelDB: the old tree gives up its memory, and stays readable (D8). */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import {
  makeZxid,
  noSession,
  Replica,
  ReplicaBuilder,
  TreeScan,
  type Event,
} from '@conclave/core/internal'
import { createLevelSnapshot, LevelSnapshot } from '@conclave/storage/suite'
import { expect, onTestFinished, test, vi } from 'vitest'
import { SnapshotTransfers } from '../../src/peer/driver/snapshot-transfers.ts'
import { beginningOf, type BeginningRequest } from '../../src/session/local/watch-beginning.ts'
import { SessionWatch } from '../../src/session/session-watch.ts'
import { temporaryFolder } from '../workspace.ts'

const mib = 2 ** 20
const paths = Array.from({ length: 200 }, (_, index) => `/${index}`)
const valueOf = (path: string, age: string): Buffer => Buffer.alloc(100_000, `${path} is ${age}`)

function hasValues({ tree }: Replica, age: string): boolean {
  return paths.every((path) => valueOf(path, age).equals(tree.get(path)!.data!))
}

/** Opens a snapshot with 19 MiB of values. */
async function filled(age: string, onLoading?: (treeBytes: number) => void) {
  const directory = join(await temporaryFolder(), 'snapshot')
  await createLevelSnapshot(directory)
  const snapshot = await LevelSnapshot.open<Replica>({
    directory,
    name: '1',
    createSink() {
      const builder = new ReplicaBuilder()
      return {
        add(records) {
          builder.add(records)
          onLoading?.(builder.footprint)
        },
        finish: (summary) => builder.finish(summary),
      }
    },
  })
  onTestFinished(() => snapshot.close())
  const replica = Replica.empty()
  for (const [index, path] of paths.entries()) {
    const plain = { ephemeralOwner: noSession, reap: 0, acl: null, parentCreateCount: index + 1 }
    replica.tree.apply(
      { type: 'create', path, data: valueOf(path, age), ...plain },
      makeZxid(1, 1),
      0,
    )
  }
  await snapshot.write(replica.freeze())
  await snapshot.write(replica.freeze())
  return { directory, snapshot, replica }
}

/** Returns a follower that has loaded its leader's snapshot, and has not switched to it yet. */
async function receiving(
  onStoreFailed = (error: Error): void => expect.unreachable(error.message),
) {
  const leader = await filled('new')
  const {
    directory,
    snapshot,
    replica: old,
  } = await filled('old', (bytes) => transfers.onLoading(bytes))
  let current = old
  let onEvent: (event: Event) => void
  const transfers: SnapshotTransfers = new SnapshotTransfers(
    snapshot,
    (event) => onEvent(event),
    onStoreFailed,
    () => current,
  )
  const reader = await leader.snapshot.openReader()
  let answer: Event | undefined
  for (let number = 0; answer?.type !== 'snapshot-received'; number += 1) {
    const { bytes, last } = await reader.read()
    transfers.write(1, number, bytes, last)
    answer = await new Promise<Event>((resolve) => (onEvent = resolve))
    expect(answer.type).not.toBe('snapshot-failed')
  }
  await reader.close()
  const received = answer.replica
  const install = (): void => {
    snapshot.sealInstalled(received.end)
    snapshot.switchToInstalled()
    current = received
  }
  return { directory, snapshot, transfers, old, received, install }
}

test('both trees together need little more than one, and the replaced snapshot is deleted', async () => {
  const { directory, transfers, old, received, install } = await receiving()

  expect(hasValues(old, 'old') && hasValues(received, 'new')).toBe(true)
  install()
  await transfers.closeAll()

  expect(old.tree.data.bytes).toBeLessThan(5 * mib)
  await vi.waitFor(() => expect(readdirSync(directory)).toEqual(['2']), 20_000)
})

test('after a transfer that is given up, the old values are in memory again', async () => {
  const { snapshot, transfers, old } = await receiving()

  await transfers.closeAll()
  await snapshot.close()

  expect(hasValues(old, 'old')).toBe(true)
})

test('D8: a scan of the old tree outlives its snapshot', async () => {
  const { snapshot, transfers, old, install } = await receiving()
  const scan = new TreeScan(old.tree, '/', 'children', makeZxid(1, 1), Infinity)

  install()
  await transfers.closeAll()
  await snapshot.close()

  const intact: string[] = []
  for (let one = scan.next(); one !== null; one = scan.next()) {
    if (one.data !== null && valueOf(one.path, 'old').equals(one.data)) intact.push(one.path)
  }
  expect(intact).toEqual(paths)
})

/** Returns a watch whose initial change is not read yet. */
function watchOf(replica: Replica, path: string): SessionWatch<never> {
  const watch = new SessionWatch<never>(
    { changes: 1, bytes: 1 },
    (event) => event,
    () => undefined,
  )
  const request: Partial<BeginningRequest> = {
    replica,
    since: 'initial',
    path,
    depth: 'node',
    identities: [],
  }
  watch.begin(beginningOf(request as BeginningRequest))
  return watch
}

test('an unread watch keeps its value of the old tree, and no others', async () => {
  const { snapshot, transfers, old, install } = await receiving()
  const watch = watchOf(old, '/0')

  install()
  await transfers.closeAll()
  await snapshot.close()

  expect(old.tree.data.bytes).toBeLessThan(5 * mib)
  const { data } = (await watch.next()).value as { data: Uint8Array }
  expect(valueOf('/0', 'old').equals(data)).toBe(true)
})

test('a value that cannot be read stops the peer, and fails the watches that need it', async () => {
  const onStoreFailed = vi.fn()
  const { snapshot, transfers, old } = await receiving(onStoreFailed)
  const [read, ended] = [watchOf(old, '/0'), watchOf(old, '/1')]
  const failure = { code: 'STORAGE_FAILED' }

  await snapshot.close()
  ended.end()

  await expect(read.next()).rejects.toMatchObject(failure)
  await expect(ended.next()).rejects.toMatchObject(failure)
  expect(onStoreFailed).toHaveBeenCalledWith(expect.objectContaining(failure))
  await transfers.closeAll()
})
