/** `dump` and `load`, on a peer or on Apache ZooKeeper. */
import { beforeAll, expect, test } from 'vitest'
import { run, type CaptureOptions, type Output } from './captured-screen.ts'
import { sharedPeer } from './shared-peer.ts'

const shared = sharedPeer()
const ask = (...args: readonly string[]): Promise<Output> => run(['--to', shared().to, ...args])
const load = (options: CaptureOptions, ...args: readonly string[]): Promise<Output> =>
  run(['load', '-', '--to', shared().to, ...args], options)

beforeAll(async () => {
  const { session } = shared()
  await session.create('/moved', 'hello')
  await session.create('/moved/icon', new Uint8Array([0xff, 0]))
  await session.create('/moved/held', '', { mode: 'ephemeral' })
})

test('load creates what dump has printed, without ephemeral znodes', async () => {
  const { code, out: input } = await ask('dump', '/moved')
  const lines = input.trimEnd().split('\n')
  await ask('rm', '/moved', '--recursive')
  const progress: string[] = []
  const onProgress = (text: string): void => void progress.push(text)

  expect(code).toBe(0)
  expect(lines.map((line) => JSON.parse(line) as unknown)).toMatchObject([
    { path: '/moved', text: 'hello' },
    { path: '/moved/held', ephemeralOwner: shared().session.id },
    { path: '/moved/icon', base64: '/wA=' },
  ])
  const dry = await load({ input }, '--dry-run')
  expect([dry.code, dry.out]).toEqual([0, 'would load: 2 created, 1 ephemerals left out\n'])
  expect((await load({ input, onProgress }, '--json')).out).toBe(
    '{"created":2,"replaced":0,"kept":0,"ephemerals":1,"quotas":0}\n',
  )
  expect(progress).toEqual(['2 znodes, 0.0 MB', ''])
  expect((await ask('get', '/moved/icon', '--json')).out).toContain('"/wA="')
})

test('load says what to do with znodes that exist', async () => {
  const input = '{"path":"/moved","text":"replaced"}\n'
  const failed = await load({ input })
  const kept = await load({ input }, '--existing', 'keep')

  expect([failed.code, failed.notes]).toEqual([1, expect.stringContaining('/moved exists already')])
  expect([kept.code, kept.out]).toEqual([0, '0 created, 1 kept\n'])
  expect((await load({ input }, '--existing', 'no')).code).toBe(2)
})

test('a dump without access fails, and so does its load, unless --skip-unreadable allows it', async () => {
  const acl = [{ permissions: 'all', scheme: 'digest', id: 'app:hash' }]
  await shared().session.create('/partly', '')
  await shared().session.create('/partly/keys', '', { acl })
  const failed = await ask('dump', '/partly')
  const loaded = await load({ input: failed.out }, '--existing', 'keep')

  expect([failed.code, failed.notes]).toEqual([1, expect.stringContaining('--skip-unreadable')])
  expect([loaded.code, loaded.notes]).toEqual([1, expect.stringContaining('dump is incomplete')])
  expect(await ask('dump', '/partly', '--skip-unreadable')).toEqual({
    code: 0,
    out: '{"path":"/partly","text":""}\n',
    notes: 'left out 1 of the children of /partly: this session may not read them\n',
  })
})

test('load refuses the empty output of a dump that could not begin', async () => {
  const { code, notes } = await load({ input: (await ask('dump', '/missing')).out })

  expect([code, notes]).toEqual([1, expect.stringContaining('the dump has no znodes')])
})

test('a dry run finds a missing parent, and a load keeps the order of a queue', async () => {
  const input = '{"path":"/queue"}\n{"path":"/queue/item-0000000007"}\n'
  const dry = await load({ input: `${input}{"path":"/queue/a/b"}` }, '--dry-run')
  await load({ input })

  expect([dry.code, dry.notes]).toEqual([1, expect.stringContaining('the parent of /queue/a/b')])
  expect((await ask('create', '/queue/item-', '--sequential')).out).toBe('/queue/item-0000000008\n')
})

test('a redirected dump is ASCII, so that no code page of a shell changes it', async () => {
  const { session } = shared()
  await session.create('/zürich', 'Grüße, 20 € 😀')
  const { out: input } = await ask('dump', '/zürich')
  await session.delete('/zürich')
  await load({ input })

  expect(input).toMatch(/^[ -~\n]+$/)
  expect(Buffer.from((await session.get('/zürich')).data).toString()).toBe('Grüße, 20 € 😀')
})
