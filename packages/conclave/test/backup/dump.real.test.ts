/** Dumps as lines of JSON, and loading them into another ensemble, also over ZooKeeper's protocol. */
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { connect, type Session } from 'conclave'
import { dump, load } from 'conclave/backup'
import { expect, onTestFinished, test } from 'vitest'
import { rejectionOf } from '../local/scripted-host.ts'
import { openPeer, temporaryFolder } from '../workspace.ts'
import { piecesOf, streamOf } from './trees.ts'

async function newSession(): Promise<{ readonly session: Session; readonly remote: Session }> {
  const dir = join(await temporaryFolder(), 'peer')
  const peer = await openPeer({
    id: 1,
    dir,
    ensemble: 'standalone',
    thread: 'inline',
    zookeeper: { port: 0 },
  })
  const remote = await connect(`zk://127.0.0.1:${peer.status().zookeeper!.port!}`)
  onTestFinished(() => remote.close())
  return { session: await peer.session(), remote }
}

async function linesOf(session: Session, path?: string): Promise<string[]> {
  const text = Buffer.concat(await piecesOf(dump(session, path))).toString()
  return text
    .split('\n')
    .filter((line) => line !== '')
    .sort()
}

const acl = [{ permissions: 'r', scheme: 'world', id: 'anyone' }]

test('a dump is loaded over ZooKeeper’s protocol, and its dump is the same', async () => {
  const { session } = await newSession()
  await session.create('/app/text', 'grüße\n', { parents: true })
  await session.create('/app/bytes', new Uint8Array([255, 0]))
  await session.create('/app/closed', '', { acl })
  await session.create('/app/lock', '', { mode: 'ephemeral' })
  for (let index = 0; index < 1_500; index += 1)
    void session.create(`/app/text/${index}`, `${index}`)
  await session.setQuota('/app', { hard: { count: 5_000 } })

  const lines = await linesOf(session)
  expect(lines).toContain('{"path":"/app/text","text":"grüße\\n"}')
  expect(lines).toContain('{"path":"/app/bytes","base64":"/wA="}')
  expect(lines).toContain('{"path":"/app","quota":{"soft":{},"hard":{"count":5000}}}')

  const { remote } = await newSession()
  const progress: number[] = []
  const onProgress = ({ znodes }: { readonly znodes: number }): void => void progress.push(znodes)
  const counts = { created: 1_504, replaced: 0, kept: 1, ephemerals: 1, quotas: 1 }
  const dry = await load(remote, dump(session), { dryRun: true })
  expect(dry).toEqual(counts)
  expect(await remote.children('/')).toEqual(['zookeeper'])
  expect(await load(remote, dump(session), { onProgress })).toEqual(counts)
  expect(progress.at(-1)).toBe(1_505)
  expect(await linesOf(remote)).toEqual(lines.filter((line) => !line.includes('ephemeralOwner')))
})

test('a znode that exists is a reason to fail, is kept, or is replaced', async () => {
  const { session } = await newSession()
  await session.create('/a', 'old')
  const line = Buffer.from('{"path":"/a","text":"new"}\n{"path":"/a/b"}')

  expect(await rejectionOf(load(session, streamOf(line)))).toMatchObject({ code: 'NODE_EXISTS' })
  expect(await load(session, streamOf(line), { existing: 'keep' })).toMatchObject({ kept: 1 })
  expect(Buffer.from((await session.get('/a')).data).toString()).toBe('old')
  expect(await load(session, streamOf(line), { existing: 'replace' })).toMatchObject({
    replaced: 2,
  })
  expect(Buffer.from((await session.get('/a')).data).toString()).toBe('new')
})

test.each([
  ['{"path":"a"}', 'its path is invalid'],
  ['{"path":"/a","text":1}', 'its text is no string'],
  ['{"path":"/a","base64":"%"}', 'its base64 is invalid'],
  ['{"path":"/a","txt":""}', 'it has the unknown field txt'],
  ['{"path":', 'line 2 of the dump is invalid'],
  ['[]', 'it has no path'],
  ['{"path":"/x","nextSequence":-1}', 'its nextSequence is no integer'],
  ['{"incomplete":"timeout"}', 'the dump is incomplete'],
])('load refuses the line %s', async (line, reason) => {
  const { session } = await newSession()
  const loading = load(session, streamOf(Buffer.from(`{"path":"/x"}\n${line}\n`), 7))

  expect(await rejectionOf(loading)).toMatchObject({
    code: 'BAD_BACKUP',
    message: expect.stringContaining(reason) as string,
  })
})

const dumpOf = (lines: readonly object[]): AsyncIterable<Uint8Array> =>
  streamOf(Buffer.from(lines.map((line) => JSON.stringify(line)).join('\n')))

test('a loaded queue continues its sequence numbers, and ids are not taken for them', async () => {
  const { session } = await newSession()
  const { remote } = await newSession()
  const add = async (into: Session, queue: string): Promise<string> =>
    (await into.create(`${queue}/item-`, '', { sequential: true, parents: true })).path
  for (let count = 0; count < 4; count += 1) await add(session, '/app/queue')
  await session.delete('/app/queue/item-0000000000')
  await session.delete('/app/queue/item-0000000003')
  await session.create('/app/times/1700000000', '', { parents: true })
  await load(remote, dump(session, '/app'))
  // As in a dump of an older version, which has no nextSequence.
  await load(remote, dumpOf([{ path: '/old' }, { path: '/old/item-0000001200' }]))

  expect(await add(remote, '/app/queue')).toBe('/app/queue/item-0000000004')
  expect(await add(remote, '/app/times')).toBe('/app/times/item-0000000001')
  expect(await add(remote, '/old')).toBe('/old/item-0000001201')
  expect(await remote.children('/old')).toHaveLength(2)
})

test('names that only end in digits neither fail a load nor slow it, and the advice of the warning works', async () => {
  const { session, remote } = await newSession()
  const warnings: string[] = []
  const note = ({ code, message }: NodeJS.ErrnoException): void => {
    if (code === 'CONCLAVE_SEQUENCE_NOT_RAISED') warnings.push(message)
  }
  process.on('warning', note)
  onTestFinished(() => void process.off('warning', note))
  const appendOnly = [{ permissions: 'rc', scheme: 'world', id: 'anyone' }]
  const lines = [
    ...[{ path: '/orders' }, { path: '/orders/no-0000012000' }],
    ...[{ path: '/invoices', acl: appendOnly }, { path: '/invoices/2026-0000000007' }],
    ...[
      { path: '/stated' },
      { path: '/stated/id-0000000500' },
      { path: '/stated', nextSequence: 3 },
    ],
    { path: '/invoices', quota: { hard: { count: 10 } } },
  ]
  const nextIn = async (path: string): Promise<string> =>
    (await session.create(`${path}/`, '', { sequential: true })).path

  for (const dryRun of [true, false]) {
    expect(await load(remote, dumpOf(lines), { dryRun })).toMatchObject({ created: 6, quotas: 1 })
  }
  expect(await session.exists('/orders', { read: 'linearizable' })).toMatchObject({ cversion: 1 })
  expect(await nextIn('/stated')).toBe('/stated/0000000003')
  await new Promise((resolve) => process.nextTick(resolve))
  expect(warnings).toEqual([expect.stringContaining('of 2 of the parents'), warnings[0]])
  await load(session, dumpOf([JSON.parse(/\{.*\}/.exec(warnings[0]!)![0]) as object]))
  expect(await nextIn('/orders')).toBe('/orders/0000012001')
  const stated = dumpOf([{ path: '/invoices', nextSequence: 8 }])
  await expect(load(remote, stated)).rejects.toThrow(
    'cannot raise the sequence number of /invoices',
  )
})

test('a dump that PowerShell has saved in UTF-16 is loaded, however its bytes arrive', async () => {
  const { session } = await newSession()
  const saved = Buffer.from(
    '\uFEFF{"path":"/a","text":"größe 😀"}\r\n{"path":"/a/\u0a0a"}\r\n',
    'utf16le',
  )
  const byByte = (bytes: Buffer): Readable =>
    Readable.from([...bytes].map((byte) => Buffer.of(byte)))

  for (const bytes of [saved, Buffer.from(saved).swap16()]) {
    expect(await load(session, byByte(bytes))).toMatchObject({ created: 2 })
    expect(Buffer.from((await session.get('/a')).data).toString()).toBe('größe 😀')
    await session.delete('/a', { recursive: true })
  }
  await expect(load(session, byByte(saved.subarray(0, -1)))).rejects.toThrow('cut short')
  await expect(load(session, byByte(saved.subarray(2)))).rejects.toThrow('not text in UTF-8')
})

test('over the wire, a tree that is too large for a scan is dumped whole, unless it changes', async () => {
  const { session, remote } = await newSession()
  for (let at = 0; at < 40; at += 1) {
    await session.create(`/large/${at % 2}/${at}`, 'x'.repeat(1_000_000), { parents: true })
  }
  await session.create('/large/keys', '', {
    acl: [{ permissions: 'all', scheme: 'digest', id: 'app:hash' }],
  })
  const reported: unknown[] = []
  const changed = new Set<string>()
  const options = {
    onUnreadable: (one: unknown) => reported.push(one),
    onChanged: (path: string) => changed.add(path),
  }
  const sizes = new Map<string, number>()
  for await (const piece of dump(remote, '/large', options)) {
    for (const line of Buffer.from(piece).toString().trimEnd().split('\n')) {
      const { path, text } = JSON.parse(line) as { path: string; text: string }
      // A znode that is deleted meanwhile is not taken for an unreadable one.
      if (sizes.size === 0) await remote.delete('/large/1/39')
      sizes.set(path, text.length)
    }
  }

  expect([...sizes.values()].filter((size) => size === 1_000_000)).toHaveLength(39)
  expect(sizes.size).toBe(42)
  expect(reported).toEqual([{ path: '/large', count: 1 }])
  expect([...changed]).toEqual(['/large/1'])

  const read = async (onPiece: () => unknown): Promise<void> => {
    const pieces = dump(remote, '/large', { onUnreadable: () => undefined })
    while ((await pieces.next()).done !== true) await onPiece()
  }
  await read(() => session.create('/elsewhere-', '', { sequential: true }))
  await expect(read(() => remote.set('/large/1/37', ''))).rejects.toThrow('/large/1/37 has changed')
})

test('a dump that lacks unreadable znodes fails, unless onUnreadable allows it', async () => {
  const { session, remote } = await newSession()
  const secret = [{ permissions: 'all', scheme: 'digest', id: 'app:hash' }]
  await session.create('/app/open', '', { parents: true })
  await session.create('/app/keys', '', { acl: secret })

  for (const from of [session, remote]) {
    const reported: unknown[] = []
    await piecesOf(dump(from, '/', { onUnreadable: (one) => reported.push(one) }))
    expect(reported).toEqual([{ path: '/app', count: 1 }])
    await expect(piecesOf(dump(from))).rejects.toMatchObject({ code: 'NO_AUTH', path: '/app' })
  }
})

test('a dry run fails as the load does, and changes nothing', async () => {
  const { session, remote } = await newSession()
  const filler = (path: string): object => ({ path: `${path}-filler`, text: 'x'.repeat(600_000) })
  const cases: readonly (readonly [string, (path: string) => readonly object[]])[] = [
    ['NO_AUTH', (path) => [{ path, acl }, { path: `${path}/child` }]],
    ['NO_AUTH', (path) => [{ path, acl }, filler(path), { path: `${path}/child` }]],
    ['NO_NODE', (path) => [{ path }, { path: `${path}/missing/child` }]],
    ['NODE_EXISTS', (path) => [{ path }, { path }]],
    ['NODE_EXISTS', (path) => [{ path }, filler(path), { path }]],
    ['INVALID_ACL', (path) => [{ path, acl: [{ ...acl[0], id: 'nobody' }] }]],
    ['LIMIT_EXCEEDED', (path) => [{ path, text: 'x'.repeat(2_000_000) }]],
    ['LIMIT_EXCEEDED', (path) => [{ path }, { path, nextSequence: 2_000_000_000 }]],
    ['BAD_OPTION', (path) => [{ path }, { path, quota: { hard: { count: -1 } } }]],
  ]
  for (const [index, [code, linesAt]] of cases.entries()) {
    for (const [name, into] of Object.entries({ session, remote })) {
      const path = `/${name}-${index}`
      const dry = await rejectionOf(load(into, dumpOf(linesAt(path)), { dryRun: true }))
      expect(await into.exists(path)).toBe(undefined)
      const real = await rejectionOf(load(into, dumpOf(linesAt(path))))
      expect([path, dry, real]).toMatchObject([path, { code }, { code }])
    }
  }
})

test('a dry run checks the permission to replace an ACL, and leaves it as it is', async () => {
  const { session, remote } = await newSession()
  await session.create('/open', 'old')
  await session.create('/fixed', '', { acl: [{ ...acl[0]!, permissions: 'rw' }] })
  const options = { dryRun: true, existing: 'replace' } as const

  expect(await load(remote, dumpOf([{ path: '/open', acl }]), options)).toMatchObject({
    replaced: 1,
  })
  expect(await session.exists('/open')).toMatchObject({ version: 0, aversion: 0 })
  await expect(load(remote, dumpOf([{ path: '/fixed' }]), options)).rejects.toMatchObject({
    code: 'NO_AUTH',
  })
})
