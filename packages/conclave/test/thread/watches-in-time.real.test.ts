/** The order of watch events, reads and replies if the peer has its own thread. */
import type { Change, Session } from 'conclave'
import { describe, expect, test } from 'vitest'
import { openPeer, temporaryFolder } from '../workspace.ts'

const text = (data: Uint8Array): string => new TextDecoder().decode(data)

async function sessions(): Promise<readonly [Session, Session]> {
  const dir = await temporaryFolder()
  const peer = await openPeer({ id: 1, dir, ensemble: 'standalone', thread: 'worker' })
  await peer.ready({ timeoutMs: 60_000 })
  return [await peer.session(), await peer.session()]
}

/** Returns the number that a change has written. */
const numberIn = (change: Change | undefined): number =>
  change?.type === 'changed' ? Number(text(change.data)) : Number.NaN

/** Blocks this thread while the thread of the peer continues. */
function pause(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}

describe('a watch on a peer with its own thread', () => {
  test.each(['get', 'peek'] as const)(
    'W4: a watch reports every change after the value that %s has read in the same turn',
    async (how) => {
      const [reader, writer] = await sessions()
      await writer.create('/a', '0')
      const last = 60
      let written = 0
      const writing = (async () => {
        while (written < last) {
          written += 1
          await writer.set('/a', String(written))
        }
      })()

      while (written < last) {
        const reading = how === 'get' ? await reader.get('/a') : reader.peek('/a')
        const read = Number(text(reading?.data ?? new Uint8Array()))
        // Meanwhile the peer applies more writes.
        pause(1)
        const watch = reader.watch('/a')
        if (read === last) break
        const { value } = await watch.next()
        // `peek` asks the other thread, so it may see newer data than other reads in this turn.
        if (how === 'get') expect(numberIn(value)).toBe(read + 1)
        else expect(numberIn(value)).toBeLessThanOrEqual(read + 1)
        await watch.return()
      }
      await writing
    },
  )

  test.each([false, true])(
    'W4: the first change arrives before the reply to its write (initial: %s)',
    async (initial) => {
      const [session] = await sessions()
      await session.create('/a', '1')
      const order: string[] = []
      const watch = session.watch('/a', { initial })
      if (initial) await watch.next()
      const changed = watch.next().then(() => order.push('watch'))
      await session.sync()

      await session.set('/a', '2').then(() => order.push('set'))
      await changed

      expect(order).toEqual(['watch', 'set'])
    },
  )

  test('W4: a change arrives before get shows it, even if peek has shown it already', async () => {
    const [reader, writer] = await sessions()
    await writer.create('/a', '1')
    const watch = reader.watch('/a')
    await reader.sync()
    const order: string[] = []
    const changed = watch.next().then(() => order.push('watch'))
    const writing = writer.set('/a', '2')
    // This asks the peer at once, and so also sends the waiting write.
    reader.peek('/b')
    pause(100)

    expect(text(reader.peek('/a')?.data ?? new Uint8Array())).toBe('2')
    const read = reader.get('/a').then(() => order.push('get'))
    await Promise.all([changed, read, writing])

    expect(order).toEqual(['watch', 'get'])
  })

  test('a watch reports no earlier changes, even if next() is called late', async () => {
    const [reader, writer] = await sessions()
    await writer.create('/a', '1')
    await reader.sync()
    const watch = reader.watch('/a')
    await writer.set('/a', '2')
    await writer.set('/a', '3')

    expect(numberIn((await watch.next()).value)).toBe(2)
    expect(numberIn((await watch.next()).value)).toBe(3)
  })

  test('a watch with `initial` reports the znodes first, even if next() is called late', async () => {
    const [reader, writer] = await sessions()
    await writer.create('/a', '1')
    const watch = reader.watch('/a', { initial: true })
    await writer.set('/a', '2')

    expect((await watch.next()).value).toMatchObject({ type: 'snapshot', path: '/a' })
    expect(numberIn((await watch.next()).value)).toBe(2)
  })

  test('aborting a watch also stops its initial znodes', async () => {
    const [session] = await sessions()
    await session.create('/a')
    await session.create('/a/b')
    const controller = new AbortController()
    const paths: unknown[] = []

    const watch = session.watch('/a', {
      depth: 'subtree',
      initial: true,
      signal: controller.signal,
    })
    for await (const change of watch) {
      paths.push('path' in change && change.path)
      controller.abort()
    }

    expect(paths).toEqual(['/a'])
  })
})

describe('lastApplied of a peer with its own thread', () => {
  test('C6: lastApplied is the state of the reads in the same turn, and never decreases', async () => {
    const dir = await temporaryFolder()
    const peer = await openPeer({ id: 1, dir, ensemble: 'standalone', thread: 'worker' })
    await peer.ready({ timeoutMs: 60_000 })
    const [reader, writer] = [await peer.session(), await peer.session()]
    const { stat } = await writer.create('/a', '')
    let seen = stat.czxid
    const write = { goesOn: true }
    const writing = (async () => {
      // Each write is a txn of its own, so the newest znode shows what the peer has applied.
      for (let count = 0; count < 300; count += 1) await writer.set('/a', String(count))
      write.goesOn = false
    })()

    while (write.goesOn) {
      const read = await reader.get('/a')
      expect(peer.lastApplied).toBe(read.stat.mzxid)
      expect(peer.lastApplied).toBeGreaterThanOrEqual(seen)
      seen = peer.lastApplied
      await new Promise(setImmediate)
      expect(peer.lastApplied).toBeGreaterThanOrEqual(seen)
      seen = peer.lastApplied
    }
    await writing
  })
})
