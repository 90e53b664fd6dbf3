/** The recipes through a process that is no replica. */
import { expect, test } from 'vitest'
import { authority, certificate } from '../certificates.ts'
import { wireSuite } from '../recipes/wire-suite.ts'
import { freePorts } from '../workspace.ts'
import { joined, newService } from './service.ts'

wireSuite('in a client', async () => {
  const { client, add } = await newService({ thread: 'inline' })
  await add()
  return { ...client, dir: 'unused' }
})

const tls = { ...certificate('server'), ca: authority, servername: 'localhost' }

test.each([
  ['a certificate and no secret', () => ({ tls, secret: undefined })],
  ['DNS', (port: number) => ({ ensemble: `dns://localhost:${port}?volumes=true&bootstrap=1` })],
  [
    'a function',
    (port: number) => ({
      ensemble: { discover: () => [`127.0.0.1:${port}`], volumes: true, bootstrap: 1 },
    }),
  ],
])('clients with %s share locks, results, maps and messages', async (_, optionsFor) => {
  const [port = 0] = await freePorts(1)
  const { client, add } = await newService(optionsFor(port))
  await add({ listen: { host: '127.0.0.1', port } })
  const [one, other] = [await joined(client), await joined(client)]
  const messages = await other.topic('t').subscribe()
  const large = 'x'.repeat(500_000)

  const token = await one.lock('l', (owner) => owner.token)
  await one.once('migration', () => 1, { durable: true })
  await one.durable(() => one.map('m').set('key', large))
  await one.topic('t').publish('hello')

  expect(await other.lock('l', (owner) => owner.token)).toBeGreaterThan(token)
  expect(await other.once('migration', () => 2)).toBe(1)
  expect(await other.map('m').get('key')).toBe(large)
  expect((await messages.next()).value).toMatchObject({ message: 'hello' })
})
