import { createHash } from 'node:crypto'
import { gzipSync } from 'node:zlib'
import type { CoordinationError, Session } from 'conclave'
import { Value, type ValueOptions } from 'conclave/recipes'
import { ensemble, type TestEnsemble } from '@conclave/testing'
import { describe, expect, test } from 'vitest'
import { memberOf } from '../members-of.ts'

const path = '/shop/values/table'
const large = { initial: '', large: true, chunkBytes: 1_024 }

/** Returns a text that needs about five chunks. */
function textOf(seed: string): string {
  return createHash('shake256', { outputLength: 4_500 }).update(seed).digest('hex')
}

async function valueOf(group: TestEnsemble, options: ValueOptions<string> = large) {
  const session = await group.peer(1).session()
  const errors: string[] = []
  const onInvalid = ({ message }: CoordinationError): unknown => errors.push(message)
  const value = new Value(session, path, { ...options, onInvalid, clock: group.clock })
  await value.ready()
  return { session, value, errors }
}

async function uploadsOf(session: Session): Promise<string[]> {
  return (await session.children(path)).filter((name) => name !== 'writers')
}

async function uploadBegins(session: Session): Promise<void> {
  for await (const change of session.watch(path, { depth: 'children' })) {
    if (change.type === 'created') return
  }
}

/** Stores one chunk with a manifest that says it expands to `bytes`. */
async function plant(session: Session, chunk: Uint8Array, bytes: number): Promise<void> {
  const sha256 = createHash('sha256').update(chunk).digest('hex')
  await session
    .txn()
    .create(`${path}/chunks-${bytes}`)
    .create(`${path}/chunks-${bytes}/0`, chunk)
    .set(path, `conclave-large-value id=${bytes} chunks=1 bytes=${bytes} sha256=${sha256}`)
    .commit()
}

describe('a large value', () => {
  test('reaches the others, and leaves only its latest chunks', async () => {
    await using group = await ensemble({ peers: 1 })
    const [a, b] = [await valueOf(group), await valueOf(group)]
    let callCount = 0
    await a.value.update(() => textOf(String((callCount += 1))))
    await Promise.all([a, b].map(({ value }) => value.update((text) => `${text}!`)))
    await group.until(() => [a, b].every(({ value }) => value.current === `${textOf('1')}!!`))

    expect([callCount, (await uploadsOf(a.session)).length]).toEqual([1, 1])
    await b.value.update(() => 'small')
    expect(await uploadsOf(a.session)).toEqual([])
    await a.session.delete(path, { recursive: true })
    await group.until(() => a.value.current === '')
    expect([...a.errors, ...b.errors]).toEqual([])
  })

  test('is shared with processes without the option until it needs chunks', async () => {
    await using group = await ensemble({ peers: 1 })
    const [plain, { value }] = [await valueOf(group, { initial: '' }), await valueOf(group)]
    await plain.value.update(() => 'a')
    await value.update((text) => `${text}b`)
    await value.update(() => textOf('c'))
    await group.until(() => plain.errors.length > 0)

    expect(plain.value.current).toBe('ab')
    expect(plain.errors).toEqual([expect.stringContaining('needs the option large: true')])
    await expect(plain.value.update(() => 'd')).rejects.toMatchObject({ code: 'BAD_OPTION' })
  })

  test('above 64 MiB is refused before anything is written', async () => {
    await using group = await ensemble({ peers: 1 })
    const { session, value } = await valueOf(group, { ...large, parse: String })

    await expect(value.update(() => 'x'.repeat(2 ** 26 + 1))).rejects.toMatchObject({
      code: 'LIMIT_EXCEEDED',
      message: expect.stringContaining('67108865 bytes') as unknown,
    })
    expect(await session.exists(path)).toBeUndefined()
  })

  test('is not expanded beyond its manifest or the limit', async () => {
    await using group = await ensemble({ peers: 1 })
    const { session, value, errors } = await valueOf(group)
    await value.update(() => 'good')
    const bomb = gzipSync(JSON.stringify('x'.repeat(1_000_000)))
    await plant(session, bomb, 10)
    await group.until(() => errors.length === 1)
    await plant(session, bomb, 2 ** 26 + 1)
    await group.until(() => errors.length === 2)

    expect(errors[0]).toContain('expand to more than the 10 bytes')
    expect(errors[1]).toContain('the limit is 67108864 bytes')
    expect(value.current).toBe('good')
  })

  test('with a changed or missing chunk is reported, and can be replaced', async () => {
    await using group = await ensemble({ peers: 1 })
    const { session, value } = await valueOf(group)
    await value.update(() => textOf('a'))
    const [upload] = await uploadsOf(session)
    await session.set(`${path}/${upload}/1`, 'other')
    expect((await valueOf(group)).errors).toEqual([expect.stringContaining('checksum')])
    await session.delete(`${path}/${upload}/1`)
    const late = await valueOf(group)
    expect(late.errors).toEqual([expect.stringContaining('/1 is missing')])

    await late.value.update(() => textOf('b'))
    await group.until(() => value.current === textOf('b'))
  })

  test('is swept by a reader after its writer has died, with a new version first', async () => {
    await using group = await ensemble({ peers: 1 })
    const { session, value } = await valueOf(group)
    await value.update(() => textOf('a'))
    const [kept, { stat }] = [await uploadsOf(session), await session.get(path)]
    const writer = await group.peer(1).session()
    await writer.create(`${path}/writing-dead0x`, '', { mode: 'ephemeral' })
    await writer.create(`${path}/chunks-dead0x/0`, 'half', { parents: true })
    await group.advance(5_000)
    expect(await uploadsOf(session)).toHaveLength(3)
    await writer.close()
    await group.advance(3_000)

    expect(await uploadsOf(session)).toEqual(kept)
    const late = session.set(path, 'its manifest', { version: stat.version })
    await expect(late).rejects.toMatchObject({ code: 'BAD_VERSION' })
  })

  test('is updated once if the session ends or the caller cancels during an upload', async () => {
    await using group = await ensemble({ peers: 1 })
    const { app } = await memberOf(group)
    const value = await app.value('table', large)
    const { session } = await valueOf(group)
    await value.update(() => textOf('a'))
    const first = await app.session()
    const updated = value.update((text) => `${text}!`)
    await uploadBegins(session)
    await group.expireSession(first)
    expect(await updated).toBe(`${textOf('a')}!`)

    const cancel = new AbortController()
    const cancelled = value.update(() => textOf('b'), { signal: cancel.signal })
    await uploadBegins(session)
    cancel.abort()
    await expect(cancelled).rejects.toMatchObject({ code: 'ABORTED', outcome: 'not-applied' })
    await group.advance(3_000)
    expect(await uploadsOf(session)).toHaveLength(1)
  })

  test('refuses bad options', async () => {
    await using group = await ensemble({ peers: 1 })

    await expect(valueOf(group, { ...large, chunkBytes: 2 ** 20 })).rejects.toThrow('1048576')
    await expect(valueOf(group, { ...large, large: false })).rejects.toThrow('large: true')
  })
})

test('a reader that is too slow for the updates of a large value says so once', async () => {
  await using group = await ensemble({ peers: 1 })
  const options = { initial: '', large: true, chunkBytes: 1_024, clock: group.clock }
  const session = await group.peer(1).session()
  const find = session.find.bind(session)
  // Each chunk arrives after the next update.
  session.find = async (path, read) => {
    if (/\/\d+$/.test(path)) await group.clock.sleep(1_500)
    return find(path, read)
  }
  const errors: unknown[] = []
  const reader = new Value(session, '/a', { ...options, onInvalid: (error) => errors.push(error) })
  await reader.ready()
  const writer = new Value(await group.peer(1).session(), '/a', options)
  let text = ''
  for (let count = 0; count < 8; count += 1) {
    text = await writer.update(() => String(count).repeat(2_000))
    await group.advance(1_000)
  }

  expect(errors.map(String)).toEqual([expect.stringContaining('is out of date here')])
  await group.until(() => reader.current === text)
})
