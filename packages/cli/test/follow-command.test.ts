/** `follow`, with a service that publishes. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { run } from './captured-screen.ts'
import { sharedPeer } from './shared-peer.ts'

const shared = sharedPeer()
const follow = (...words: string[]): ReturnType<typeof run> =>
  run(['follow', ...words, '--to', shared().to])

test('follow prints the messages of a topic from an offset on, and changes nothing for a wrong name', async () => {
  const { to } = shared()
  const app = await join(to.includes('://') ? to : `zk://${to}`, '/following')
  onTestFinished(() => app.close())
  const topic = app.topic('orders/eu')
  const first = await topic.publish({ text: 'a\u009b', id: 2n ** 60n })
  const following = follow(topic.path, '--since', first, '--count', '1', '--json')
  const offset = await topic.publish([Buffer.from('hi'), new Date(0)])

  const message = [{ base64: 'aGk=' }, '1970-01-01T00:00:00.000Z']
  expect(JSON.parse((await following).out)).toEqual({ type: 'message', offset, message })
  const oldest = await follow(
    'orders/eu',
    '--app',
    '/following',
    '--since',
    'oldest',
    '--count',
    '1',
  )
  expect(oldest.out).toBe(`${first}  {"text":"a\\u009b","id":"1152921504606846976"}\n`)
  const foreign = first.replace(/^\w+/, '0'.repeat(12))
  expect((await follow(topic.path, '--since', foreign, '--count', '1')).out).toMatch(/^gap: /)
  expect((await follow(topic.path, '--since', '5')).notes).toContain('expected the offset')
  expect((await follow('orders', '--app', '/following')).notes).toContain('there is no topic')
  expect((await follow('/following/members')).notes).toContain('there is no topic')
  expect(await (await app.session()).children('/following/topics')).toEqual(['orders%2Feu'])
})

test('follow --direct prints the messages of direct channels, and says what it needs', async () => {
  const dir = mkdtempSync(`${tmpdir()}/conclave-`)
  const app = await join({ dir, ensemble: 'standalone', thread: 'inline' }, '/following')
  onTestFinished(async () => {
    await app.close()
    rmSync(dir, { recursive: true })
  })
  const cursors = app.channels('cursors', { direct: true })
  const words = [
    'follow',
    'cursors',
    '--direct',
    '--app',
    '/following',
    '--dir',
    dir,
    '--count',
    '1',
  ]
  const [asText, asJson] = [run(words), run([...words, '--json'])]
  await expect.poll(() => cursors.subscriberCount('doc\n1')).toBe(2)
  await cursors.publish('doc\n1', Buffer.from('hi'))

  expect((await asText).out).toBe('"doc\\n1"  {"base64":"aGk="}\n')
  const message = { base64: 'aGk=' }
  expect(JSON.parse((await asJson).out)).toEqual({ type: 'message', channel: 'doc\n1', message })
  expect((await run([...words, '--since', 'oldest'])).notes).toContain('leave out --since')
  expect((await follow('cursors', '--direct')).notes).toContain('needs --app')
  expect(
    (await run([...words.slice(0, 5), '--to', `zk://${shared().to.replace('zk://', '')}`])).notes,
  ).toContain('has no direct channels')
})
