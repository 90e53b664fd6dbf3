/** Watches and scans on servers before ZooKeeper 3.6, whose watches fire once. */
import { connect, open, type Change, type Peer, type Session, type Watch } from 'conclave'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { nextChange, placeOn, text } from '../conformance/place.ts'
import { readSuite } from '../conformance/read-suite.ts'
import { watchSuite } from '../conformance/watch-suite.ts'
import { freePorts } from '../workspace.ts'
import { SwitchedProxy } from './switched-proxy.ts'

let folder: string
let peer: Peer
let port: number

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'conclave-'))
  port = (await freePorts(1))[0] ?? 0
  const timing = { heartbeatMs: 50, silentPeerMs: 1_000 }
  peer = await open({ id: 1, dir: folder, ensemble: 'standalone', timing, zookeeper: { port } })
  await peer.ready({ timeoutMs: 60_000 })
})

afterAll(async () => {
  await peer.close({ timeoutMs: 1_000 })
  await rm(folder, { recursive: true, force: true })
})

async function serverOf(isOlder: boolean): Promise<SwitchedProxy> {
  const proxy = new SwitchedProxy(port, { isOlder })
  await proxy.listen()
  onTestFinished(() => proxy.close())
  return proxy
}

const backend = {
  async session(): Promise<Session> {
    const proxy = await serverOf(true)
    return connect(`zk://127.0.0.1:${String(proxy.port)}`, { timeoutMs: 10_000 })
  },
}

describe('on a server without persistent watches', () => {
  watchSuite(() => backend)
  readSuite(() => backend)
})

/**
 * Builds a tree from the changes of a watch that begins with all existing znodes. After a gap, which a znode causes that is
 * replaced between two reads, it begins again, as an application does.
 */
async function follow(begin: () => Watch, tree: Map<string, string>): Promise<void> {
  for await (const change of begin()) {
    if (change.type === 'gap') {
      tree.clear()
      return follow(begin, tree)
    }
    expect(isCoherent(tree, change), JSON.stringify(change)).toBe(true)
    if (change.type === 'deleted') tree.delete(change.path)
    else tree.set(change.path, text(change.data))
  }
}

/**
 * Returns true if the change fits the tree: only existing znodes are changed or deleted, and parents exist
 * longer than their children.
 */
function isCoherent(
  tree: ReadonlyMap<string, string>,
  { path, type }: Exclude<Change, { type: 'gap' }>,
): boolean {
  if (type === 'changed') return tree.has(path)
  if (type !== 'deleted') return !tree.has(path)
  // A znode that was created and deleted between two reads is only reported as deleted.
  return ![...tree.keys()].some((one) => one.startsWith(`${path}/`))
}

/** Reads the tree with a session on the peer. */
async function read(root: string, depth: 'children' | 'subtree'): Promise<Map<string, string>> {
  const tree = new Map<string, string>()
  const session = await peer.session()
  for await (const { path, data } of session.scan(root, { depth })) tree.set(path, text(data))
  await session.close()
  return tree
}

/** Creates, sets and deletes a few znodes at random. */
async function writeMuch(root: string, seed: number): Promise<void> {
  const names = ['a', 'b', 'a/a', 'a/b', 'b/a', 'a/a/a', 'a/a/b']
  const session = await peer.session()
  let state = seed
  const draw = (below: number): number => {
    state = (state * 48_271) % 0x7fffffff
    return state % below
  }
  for (let step = 0; step < 400; step += 1) {
    const path = `${root}/${names[draw(names.length)] ?? ''}`
    const kind = draw(5)
    const value = `${String(seed)}:${String(step)}`
    const written: Promise<unknown> =
      kind < 2
        ? session.create(path, value)
        : kind < 4
          ? session.set(path, value)
          : session.delete(path, { recursive: true })
    // Other writers may have created or deleted the znode.
    await written.catch(() => undefined)
  }
  await session.close()
}

describe('one-shot watches', () => {
  test('one-shot watches lose no change without a gap under many concurrent writes', async () => {
    const { root, session } = await placeOn(backend)
    const follower = await session()
    const followed = (['children', 'subtree'] as const).map((depth) => {
      const done = new AbortController()
      const options = { depth, initial: true, highWaterMark: 100_000, signal: done.signal }
      const tree = new Map<string, string>()
      return { depth, done, tree, end: follow(() => follower.watch(root, options), tree) }
    })
    await Promise.all([1, 2, 3].map((seed) => writeMuch(root, seed)))

    for (const { depth, done, tree, end } of followed) {
      const there = await read(root, depth)
      await vi.waitFor(() => expect(tree).toEqual(there), { timeout: 60_000 })
      done.abort()
      await end
    }
  })

  test('W4: one-shot watches report each change, or a gap, before an answer shows it', async () => {
    const { root, session } = await placeOn(backend)
    const follower = await session()
    const watch = follower.watch(root, { depth: 'subtree', initial: true, highWaterMark: 100_000 })
    await watch.next()
    const told = new Map<string, number>()
    let gapAt = 0
    const taken = (async () => {
      for await (const change of watch) {
        if (change.type === 'gap') gapAt = Infinity
        else told.set(change.path, Math.max(change.zxid, told.get(change.path) ?? 0))
      }
    })()
    const written = new AbortController()
    const writing = Promise.all([1, 2].map((seed) => writeMuch(root, seed))).then(() => {
      written.abort()
    })
    while (!written.signal.aborted) {
      for (const path of [`${root}/a`, `${root}/b`, `${root}/a/a`]) {
        gapAt = 0
        const found = await follower.exists(path)
        // Let the loop above take all queued changes.
        await new Promise(setImmediate)
        const seen = Math.max(told.get(path) ?? 0, gapAt)
        expect(seen, path).toBeGreaterThanOrEqual(found?.mzxid ?? 0)
      }
    }
    await writing
    await watch.return()
    await taken
  })

  test.each([
    ['one-shot watches are set again on a new connection, after a gap', true],
    ['one-shot watches replace persistent ones when the session moves to an older server', false],
  ])('%s', async (_name, isOlder) => {
    const proxy = await serverOf(isOlder)
    const session = await connect(`zk://127.0.0.1:${String(proxy.port)}`, { timeoutMs: 10_000 })
    onTestFinished(() => session.close())
    const path = `/again-${String(isOlder)}`
    await session.create(path, '0')
    const watch = session.watch(path, { initial: true })
    expect((await watch.next()).value?.type).toBe('snapshot')
    proxy.isOlder = true
    proxy.cut()
    // Resolves on the next connection that lasts.
    await session.sync()
    await session.set(path, '1')

    expect((await watch.next()).value?.type).toBe('gap')
    expect(await nextChange(watch)).toBe(`changed ${path} 1`)
  })
})
