/** Options that are copied for the thread of a peer. */
import { describe, expect, test } from 'vitest'
import { plainCopy, plainOptions } from '../../src/thread/app-side/plain-copy.ts'

/** Sends options to another thread and returns the received ones. */
const sent = (options: object): unknown => structuredClone(plainOptions(options))

class Settings {
  readonly #id = 1
  readonly dir = '/data'

  get id(): number {
    return this.#id
  }

  describe(): string {
    return this.dir
  }
}

describe('options for another thread', () => {
  test('values of proxies, getters and prototypes are copied', () => {
    const shared = { ensemble: [{ id: 1, clientAddress: { host: 'a', port: 2_181 } }] }
    const inherited = Object.assign(Object.create(shared) as object, { id: 1 })

    expect(sent(new Proxy({ limits: new Proxy({ maxPages: 1 }, {}) }, {}))).toEqual({
      limits: { maxPages: 1 },
    })
    expect(sent(new Settings())).toEqual({ id: 1, dir: '/data' })
    expect(sent(inherited)).toEqual({ id: 1, ...shared })
  })

  test('an AbortSignal is left out', () => {
    expect(sent({ id: 1, signal: new AbortController().signal })).toEqual({ id: 1 })
  })

  test('bytes are copied into a buffer of their own', () => {
    const secret = Buffer.from('of a pool')
    const copy = plainCopy(secret) as Uint8Array

    expect(copy).toEqual(Uint8Array.from(secret))
    expect(copy.buffer.byteLength).toBe(secret.length)
  })

  test('invalid values arrive as text', () => {
    const round: Record<string, unknown> = { id: 1 }
    round['self'] = round

    expect(sent({ id: (): number => 1, dir: Symbol('dir') })).toEqual({
      id: expect.stringContaining('=>') as string,
      dir: 'Symbol(dir)',
    })
    expect(sent(round)).toMatchObject({ id: 1, self: { id: 1, self: { id: 1 } } })
  })
})
