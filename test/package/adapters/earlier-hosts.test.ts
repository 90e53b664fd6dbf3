/** The stores beside versions of their hosts that tell them less than today's do. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join as joinPath } from 'node:path'
import { promisify } from 'node:util'
import { join } from 'conclave/recipes'
import { fastifySessionStore, nestThrottlerStorage } from 'conclave/stores'
import { ensemble } from 'conclave/testing'
import { expect, onTestFinished, test } from 'vitest'
import { temporaryFolder } from '../../../packages/conclave/test/workspace.ts'

/** Makes this process a service that has installed the version. */
async function install(host: string, version: string): Promise<void> {
  const [folder, [, main = '']] = [await temporaryFolder(), process.argv]
  await mkdir(joinPath(folder, 'node_modules', host), { recursive: true })
  await writeFile(
    joinPath(folder, 'node_modules', host, 'package.json'),
    JSON.stringify({ version }),
  )
  process.argv[1] = joinPath(folder, 'main.js')
  onTestFinished(() => void (process.argv[1] = main))
}

test('with @fastify/session 10, a request in flight does not undo a logout', async () => {
  await install('@fastify/session', '10.9.0')
  await using group = await ensemble({ peers: 1 })
  const store = fastifySessionStore(await join(group.peer(1), '/shop', { clock: group.clock }), 's')
  const [get, set] = [promisify(store.get.bind(store)), promisify(store.set.bind(store))]
  await set('id', { user: 'ada' })
  // The plugin copies the fields of what it reads into an object of its own.
  const inFlight = { ...((await get('id')) as object), cart: 1 }
  await set('id', inFlight)
  expect(JSON.stringify(await get('id'))).toBe('{"user":"ada","cart":1}')

  await promisify(store.destroy.bind(store))('id')
  await set('id', inFlight)
  expect(await get('id')).toBeNull()
  await set('id', { user: 'bob' })
  expect(await get('id')).toMatchObject({ user: 'bob' })
})

test('a call of @nestjs/throttler before 6 is refused unless its manifest gives the unit', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const increment = () => nestThrottlerStorage(app, 'api', { exact: true }).increment('ada', 60)

  await expect(increment()).rejects.toThrow('outside your bundle')
  await install('@nestjs/throttler', '4.2.1')
  expect(await increment()).toMatchObject({ totalHits: 1, timeToExpire: 60 })
})
