/** An app keeps running while its ensemble loses the last writes, as at a recovery. Its copies must not keep them. */
import { restore } from 'conclave/backup'
import { join } from 'conclave/recipes'
import { expect, test, vi } from 'vitest'
import { openPeer, temporaryFolder } from '../workspace.ts'
import { backupOf, streamOf } from './trees.ts'

const alone = { id: 1, ensemble: 'standalone', thread: 'inline' } as const
const patience = { timeout: 60_000, interval: 10 }

test.each([0, 2, 3])(
  'values go back and a topic has a gap, if two messages are lost and %i others follow',
  async (otherCount) => {
    const former = await openPeer({ ...alone, dir: await temporaryFolder() })
    let peer = former
    await using app = await join((options) => peer.session(options), '/shop', { onError() {} })
    const topic = app.topic<string>('news')
    const events = await topic.subscribe()
    const next = async (): Promise<unknown> => {
      const { value } = await events.next()
      return value?.type === 'message' ? value.message : value?.reason
    }
    const values = await Promise.all([
      app.value('small', { initial: '' }),
      app.value('large', { initial: '', large: true, chunkBytes: 1_024 }),
    ])
    const write = async (text: string): Promise<void> => {
      await Promise.all([topic.publish(text), ...values.map((one) => one.update(() => text))])
      expect(await next()).toBe(text)
    }
    await write('kept')
    const dir = await temporaryFolder()
    await restore(streamOf(await backupOf(former)), { id: 1, ensemble: 'standalone', dir })
    await write('lost')
    await write('lost too')
    peer = await openPeer({ ...alone, dir })
    await using other = await join(peer, '/shop')
    for (let count = 0; count < otherCount; count += 1) await other.topic('news').publish('other')

    await former.close()

    expect(await next()).toBe('unknown-offset')
    await vi.waitFor(() => {
      expect(values.map(({ current }) => current)).toEqual(['kept', 'kept'])
    }, patience)
    await write('new')
  },
)

test.each([1, 20])(
  'each offset of %i lost writes gives a gap, and then all new messages',
  async (count) => {
    const former = await openPeer({ ...alone, dir: await temporaryFolder() })
    let peer = former
    await using app = await join((options) => peer.session(options), '/shop', { onError() {} })
    // A segment has about ten writes.
    const topic = app.topic<string>('news', { maxBytes: 40_000 })
    const publish = async (text: string): Promise<string[]> => {
      const offsets: string[] = []
      while (offsets.length < 2 * count) {
        offsets.push(...(await Promise.all([topic.publish(text), topic.publish(text)])))
      }
      return offsets
    }
    const kept = await topic.publish('kept')
    const dir = await temporaryFolder()
    await restore(streamOf(await backupOf(former)), { id: 1, ensemble: 'standalone', dir })
    const lost = await publish('lost')
    peer = await openPeer({ ...alone, dir })
    await former.close()

    const added = await publish('new')

    expect(added.filter((offset) => lost.includes(offset))).toEqual([])
    for (const since of [kept, ...lost]) {
      await using events = await topic.subscribe({ since })
      if (since !== kept)
        expect((await events.next()).value).toMatchObject({ reason: 'unknown-offset' })
      expect((await events.next()).value).toMatchObject({ message: 'new', offset: added[0] })
    }
  },
)
