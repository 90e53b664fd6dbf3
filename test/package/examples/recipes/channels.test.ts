/** The examples of docs/recipes/channels.md, and examples/user-events.ts. */
import { once } from 'node:events'
import { createServer, get, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { streamEvents } from '../../../../examples/user-events.ts'
import { temporaryFolder } from '../../../../packages/conclave/test/workspace.ts'

interface Note {
  readonly text: string
}

test('listeners get the messages of a channel, and of a prefix', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const [push, log, reload] = [
    vi.fn<(note: Note) => void>(),
    vi.fn<(...args: unknown[]) => void>(),
    vi.fn(),
  ]
  const { signal } = new AbortController()

  const users = app.channels<Note>('users')
  const subscription = await users.subscribe('acme/ada', (note) => push(note), { onGap: reload })
  await users.subscribe({ prefix: 'acme/' }, (note, channel) => log(channel, note), { signal })
  await users.publish('acme/ada', { text: 'Hello' })

  await group.advance(100)
  subscription.stop()
  expect(push.mock.calls).toEqual([[{ text: 'Hello' }]])
  expect(log.mock.calls).toEqual([['acme/ada', { text: 'Hello' }]])
})

test('a direct channel delivers bytes, and counts its listeners', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const [apply, syncAgain] = [vi.fn<(update: Uint8Array) => void>(), vi.fn()]
  const update = Buffer.from([1, 2, 3])

  const edits = app.channels<Uint8Array>('edits', { direct: true })
  await edits.subscribe('doc-7', (update) => apply(update), { onGap: syncAgain })
  await edits.publish('doc-7', update)
  const isAlone = (await edits.subscriberCount('doc-7')) === 1

  await group.advance(100)
  expect(isAlone).toBe(true)
  expect(apply.mock.calls).toEqual([[update]])
  expect(syncAgain).not.toHaveBeenCalled()
})

test("a stream has its user's events, and ends when the browser leaves or the app closes", async () => {
  const dir = await temporaryFolder()
  const app = await join({ dir, ensemble: 'standalone', thread: 'inline' }, '/shop')
  onTestFinished(() => app.close())
  const server = createServer((_, response) => void streamEvents(app, 'ada', response))
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const open = () =>
    new Promise<IncomingMessage>((resolve) => get({ host: '127.0.0.1', port }, resolve))
  let text = ''
  const first = (await open()).on('data', (chunk) => (text += String(chunk)))
  await app.channels('users').publish('bob', 'secret')
  await app.channels('users').publish('ada', 'two\nlines')

  expect(first.headers['content-type']).toBe('text/event-stream')
  await expect.poll(() => text).toBe('retry: 1000\n\ndata: "two\\nlines"\n\n')
  first.destroy()
  await expect.poll(() => app.health().works.map(({ name }) => name)).toEqual(['topics'])
  await Promise.all([once((await open()).resume(), 'error'), app.close()])
})
