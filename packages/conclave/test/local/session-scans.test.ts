/** Scans and lists of znodes, of a session on a peer in this process. */
import { CoordinationError, defaultLimits, makeZxid } from '@conclave/core/internal'
import type { ScannedZnode } from '@conclave/core'
import { describe, expect, test } from 'vitest'
import type { StateScan } from '../../src/session/local/applied-state.ts'
import { isSettled, rejectionOf, ScriptedHost, sessionId, statAt } from './scripted-host.ts'

/** `/a` with children `b` and `c`, and `/a/b/d`. */
function hostOfFamily(): ScriptedHost {
  const host = new ScriptedHost()
  host.create('/a', '1')
  host.create('/a/b', '2', 1)
  host.create('/a/c', '3', 2)
  host.create('/a/b/d', '4', 1)
  return host
}

async function allOf(scan: AsyncIterable<ScannedZnode>): Promise<ScannedZnode[]> {
  const found: ScannedZnode[] = []
  for await (const znode of scan) found.push(znode)
  return found
}

const pathsOf = (znodes: readonly ScannedZnode[]): string[] => znodes.map(({ path }) => path).sort()

describe('scan', () => {
  test('a scan returns a znode and its children, or the given depth', async () => {
    const { session } = hostOfFamily()

    expect(pathsOf(await allOf(session.scan('/a')))).toEqual(['/a', '/a/b', '/a/c'])
    expect(pathsOf(await allOf(session.scan('/a', { depth: 'node' })))).toEqual(['/a'])
    expect(pathsOf(await allOf(session.scan('/a', { depth: 'subtree' })))).toEqual([
      '/a',
      '/a/b',
      '/a/b/d',
      '/a/c',
    ])
  })

  test('a scan returns one state, even if others write during a slow loop', async () => {
    const host = hostOfFamily()
    const before = host.replica.lastApplied
    const found: ScannedZnode[] = []
    for await (const znode of host.session.scan('/a', { depth: 'subtree' })) {
      found.push(znode)
      if (found.length > 1) continue
      host.set('/a/c', 'later', 1)
      host.apply({ type: 'delete', path: '/a/b/d' })
      host.create('/a/e', '', 3)
    }

    expect(pathsOf(found)).toEqual(['/a', '/a/b', '/a/b/d', '/a/c'])
    expect(found.every(({ zxid }) => zxid === before)).toBe(true)
    const c = found.find(({ path }) => path === '/a/c')
    expect(new TextDecoder().decode(c?.data)).toBe('3')
    expect(c?.stat.version).toBe(0)
  })

  test('a scan that is cancelled early is closed in the thread of the peer', async () => {
    const host = hostOfFamily()
    const begun = host.state.scan('/a', 'subtree', [])
    expect(host.replica.tree.scans.size).toBe(1)
    let answer: (scan: StateScan) => void = () => undefined
    const later = new Promise<StateScan>((resolve) => (answer = resolve))
    host.state.scan = () => later as never
    const first = rejectionOf(host.session.scan('/a', { timeoutMs: 50 }).next())

    host.clock.advance(50)
    await expect(first).resolves.toMatchObject({ code: 'TIMEOUT' })
    answer(begun)
    await later

    expect(host.replica.tree.scans.size).toBe(0)
  })

  test('a scan returns copies of the data', async () => {
    const host = hostOfFamily()
    for await (const { data } of host.session.scan('/a')) data.fill(0)

    expect(new TextDecoder().decode(host.session.peek('/a/b')?.data)).toBe('2')
  })

  test('a scan of an absent znode rejects; invalid arguments throw', async () => {
    const { session } = new ScriptedHost()

    expect(await rejectionOf(session.scan('/a').next())).toMatchObject({ code: 'NO_NODE' })
    expect(() => session.scan('a')).toThrow(/does not begin with/)
    expect(() => session.scan('/a', { depth: 'all' as never })).toThrow(/depth/)
  })

  test('a scan begins after the session’s own writes', async () => {
    const host = hostOfFamily()
    const written = host.session.set('/a', 'mine')
    const first = host.session.scan('/a', { depth: 'node' }).next()
    expect(await isSettled(first)).toBe(false)

    const zxid = host.set('/a', 'mine', 1)
    const result = { type: 'set', stat: statAt(zxid) } as const
    host.deliver({ type: 'reply', call: host.lastRequest.call, zxid, result })
    await written
    expect((await first).value?.stat.version).toBe(1)
  })

  test('a scan ends with its signal, its session or return(), and frees the old state', async () => {
    const host = hostOfFamily()
    const { scans } = host.replica.tree
    const controller = new AbortController()
    const [aborted, closed, left] = [
      host.session.scan('/a', { signal: controller.signal }),
      host.session.scan('/a'),
      host.session.scan('/a'),
    ]
    await Promise.all([aborted.next(), closed.next(), left.next()])
    expect(scans.size).toBe(3)

    await left.return()
    expect(scans.size).toBe(2)
    controller.abort(new Error('enough'))
    const error = await rejectionOf(aborted.next())
    expect(error).toMatchObject({ code: 'ABORTED', outcome: 'not-applied' })
    expect(scans.size).toBe(1)

    host.deliver({ type: 'ended', reason: 'expired' })
    expect(scans.size).toBe(0)
    expect(await rejectionOf(closed.next())).toMatchObject({ code: 'SESSION_EXPIRED' })
    expect(await rejectionOf(closed.next())).not.toBeInstanceOf(CoordinationError)
  })

  test('a scan rejects if more has changed than maxScanBytes can keep', async () => {
    const host = hostOfFamily()
    host.limits = { ...defaultLimits, maxScanBytes: 100 }
    const scan = host.session.scan('/a')
    await scan.next()
    host.set('/a/b', 'x', 1)

    const error = await rejectionOf(scan.next())
    expect(error).toMatchObject({ code: 'LIMIT_EXCEEDED', path: '/a' })
    expect(String(error)).toMatch(/limits\.maxScanBytes of 100/)
    expect(host.replica.tree.scans.size).toBe(0)
  })

  test('a long scan does not block the event loop', async () => {
    const host = new ScriptedHost()
    for (let number = 1; number <= 2_500; number += 1) host.create(`/n${number}`, '', number)
    let turns = 0
    const turn = (): void => {
      turns += 1
      immediate = setImmediate(turn)
    }
    let immediate = setImmediate(turn)
    const found = await allOf(host.session.scan('/'))
    clearImmediate(immediate)

    expect(found.length).toBe(2_502)
    expect(turns).toBeGreaterThanOrEqual(2)
  })
})

describe('countDescendants', () => {
  test('countDescendants counts all znodes below, without the znode itself', async () => {
    const { session } = hostOfFamily()

    await expect(session.countDescendants('/')).resolves.toBe(7)
    await expect(session.countDescendants('/a')).resolves.toBe(3)
    await expect(session.countDescendants('/a/c')).resolves.toBe(0)
    expect(await rejectionOf(session.countDescendants('/z'))).toMatchObject({ code: 'NO_NODE' })
  })
})

describe('ephemerals', () => {
  test('ephemerals returns the session’s own paths, sorted, at or below the given path', async () => {
    const host = hostOfFamily()
    host.replica.sessions.create({
      ...{ id: sessionId, timeoutMs: 1_000, password: new Uint8Array(16), host: 1 },
      ...{ hostedSince: makeZxid(1, 1), lastRequestId: 0 },
    })
    for (const [index, path] of ['/a/z', '/ab', '/a/y'].entries()) {
      const parent = path === '/ab' ? 2 : index === 0 ? 3 : 4
      const create = {
        type: 'create',
        path,
        data: null,
        parentCreateCount: parent,
        acl: null,
      } as const
      host.apply({ ...create, ephemeralOwner: sessionId, reap: 0 })
    }

    await expect(host.session.ephemerals()).resolves.toEqual(['/a/y', '/a/z', '/ab'])
    await expect(host.session.ephemerals('/a')).resolves.toEqual(['/a/y', '/a/z'])
    await expect(host.session.ephemerals('/a/z')).resolves.toEqual(['/a/z'])
    await expect(host.session.ephemerals('/q')).resolves.toEqual([])
  })
})
