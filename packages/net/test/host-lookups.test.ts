import type { LookupFunction } from 'node:net'
import { expect, test } from 'vitest'
import { HostLookups } from '../src/tcp/host-lookups.ts'

/** Lookups of a system that answers when the test says so. */
class System {
  nowMs = 0
  readonly asked: string[] = []
  readonly #callbacks: Parameters<LookupFunction>[2][] = []
  readonly #lookups = new HostLookups({ nowMs: () => this.nowMs }, (host, _, callback) => {
    this.asked.push(host)
    this.#callbacks.push(callback)
  })

  connect(host: string, socket = { destroyed: false }): Promise<unknown> {
    return new Promise((resolve) => {
      this.#lookups.for(() => !socket.destroyed)(host, {}, (error, address) =>
        resolve(error?.code ?? address),
      )
    })
  }

  answer(address: string): void {
    this.#callbacks.shift()?.(null, address, 4)
  }

  fail(code: string): void {
    this.#callbacks.shift()?.(Object.assign(new Error(code), { code }), '')
  }
}

test('names are looked up one at a time, each once, and only while a connection waits', async () => {
  const system = new System()
  const givenUp = { destroyed: false }
  const found = [system.connect('a'), system.connect('a')]
  void system.connect('b', givenUp)
  found.push(system.connect('c'))
  expect(system.asked).toEqual(['a'])

  givenUp.destroyed = true
  system.answer('1')
  system.fail('ENOTFOUND')

  expect(await Promise.all(found)).toEqual(['1', '1', 'ENOTFOUND'])
  expect(system.asked).toEqual(['a', 'c'])
})

test('while a lookup hangs, connections use the last answer for their name', async () => {
  const system = new System()
  void system.connect('a')
  system.answer('1')
  void system.connect('silent')
  system.nowMs = 1_001

  expect(await system.connect('a')).toBe('1')
})

test('a late answer serves the next connection, until the name is gone', async () => {
  const system = new System()
  void system.connect('a')
  system.nowMs = 5_000
  system.answer('1')

  expect(await system.connect('a')).toBe('1')
  system.fail('EAI_AGAIN')
  expect(await system.connect('a')).toBe('1')
  system.fail('ENOTFOUND')
  const fresh = system.connect('a')
  system.answer('2')
  expect(await fresh).toBe('2')
})
