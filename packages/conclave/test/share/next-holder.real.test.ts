/** The next holder of a lock sees what the one before has written through another replica, over real sockets. */
import { open, share } from 'conclave'
import { join } from 'conclave/recipes'
import { expect, onTestFinished, test } from 'vitest'
import { ensembleOptions, timing } from '../workspace.ts'

const seats = Array.from({ length: 50 }, (_, at) => `/shop/seats/${String(at)}`)
const lastSeat = seats.at(-1) ?? ''
const numberOf = (znode?: { readonly data: Uint8Array }): number =>
  Number(new TextDecoder().decode(znode?.data))

test.each([
  ['share', share],
  ['open', open],
])('with %s(), every read of each holder has the last write', async (name, start) => {
  const options = await ensembleOptions(3, { timing })
  const peers = await Promise.all(options.map((one) => start(one)))
  const [front, back] = await Promise.all([join(peers[0]!, '/shop'), join(peers[1]!, '/shop')])
  onTestFinished(async () => {
    await Promise.all([front.close(), back.close()])
    await Promise.all(peers.map((peer) => peer.close()))
  })
  const [reading, writing] = await Promise.all([front.session(), back.session()])
  for (const seat of seats) await writing.create(seat, '0', { parents: true })
  const [value, stored] = await Promise.all([
    front.value('sold', { initial: 0 }),
    back.value('sold', { initial: 0 }),
  ])
  const cache = await front.cache('/shop/seats')
  const seen: Set<number>[] = []
  const sell = async (): Promise<void> => {
    const reads = [value.current, numberOf(cache.znodes.get(lastSeat))]
    if (name === 'open') reads.push(numberOf(reading.peek(lastSeat)))
    reads.push(
      numberOf(await reading.find(lastSeat)),
      (await front.map<number>('sold').get('all')) ?? 0,
    )
    const next = seen.push(new Set(reads))
    await Promise.all([stored.update(() => next), back.map('sold').set('all', next)])
    const txn = writing.txn()
    for (const seat of seats) txn.set(seat, String(next))
    await txn.commit()
  }
  await Promise.all(Array.from({ length: 20 }, () => front.lock('sold', sell)))

  expect(seen).toEqual(Array.from({ length: 20 }, (_, at) => new Set([at])))
})
