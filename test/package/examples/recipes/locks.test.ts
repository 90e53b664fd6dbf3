/** The examples of docs/recipes/locks.md. */
import { isWaitTimeout, join, type App } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'
import { expect, test } from 'vitest'

/** A store outside of the ensemble, which refuses late writes. */
class Ledger {
  highest = 0n
  text = ''

  write(text: string, token: bigint): void {
    if (token < this.highest) throw new Error(`token ${token} is old`)
    this.highest = token
    this.text = text
  }
}

test('lock, tryLock and semaphore run functions in turn', async () => {
  await using group = await ensemble()
  const events: string[] = []
  const log = (line: string): void => void events.push(line)
  const step = async (name: string): Promise<void> => {
    events.push(`${name} begins`)
    await group.clock.sleep(100)
    events.push(`${name} ends`)
  }
  const pay = async (invoice: string, signal: AbortSignal): Promise<void> => {
    await step(`pay ${invoice}`)
    signal.throwIfAborted()
  }
  const cleanUp = (): Promise<void> => step('clean up')
  const exportOrders = (): Promise<void> => step('export')
  const start = async (app: App): Promise<void> => {
    await app.lock('invoice/7', async ({ signal }) => {
      await pay('invoice/7', signal)
    })
    const ran = await app.tryLock('cleanup', () => cleanUp())
    if (ran === undefined) log('another process cleans up')
    {
      await using held = await app.acquire('invoice/8')
      await pay('invoice/8', held.signal)
    }
    await app.semaphore('exports', 2, () => exportOrders())
  }
  const peers = [group.peer(1), group.peer(2)]
  const apps = await Promise.all(peers.map((peer) => join(peer, '/shop', { clock: group.clock })))
  await Promise.all(apps.map(start))

  expect(events.slice(0, 2)).toEqual(['pay invoice/7 begins', 'pay invoice/7 ends'])
  expect(events.filter((one) => one === 'export ends')).toHaveLength(2)
})

test('a token and guard refuse the writes of a former owner', async () => {
  await using group = await ensemble()
  const ledger = new Ledger()
  const peer = group.peer(1)
  const app = await join(peer, '/shop', { clock: group.clock })
  await (await peer.session()).create('/shop/balance', '0')

  const session = await peer.session()
  const former = await app.lock('balance', (held) => held)
  await app.lock('balance', async (held) => {
    ledger.write('5', held.token)
    await session.txn().guard(held).set('/shop/balance', '5').commit()
  })

  expect(() => ledger.write('late', former.token)).toThrow('is old')
  const late = session.txn().guard(former).set('/shop/balance', 'late')
  await expect(late.commit()).rejects.toMatchObject({ code: 'NO_NODE' })
  expect(ledger.text).toBe('5')
})

test('a token is sent in JSON as text', async () => {
  await using group = await ensemble()
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  const former = await app.lock('balance', ({ token }) => token)
  let received = 0n
  const send = (body: string): void => {
    received = BigInt((JSON.parse(body) as { fence: string }).fence)
  }

  await app.lock('balance', ({ token }) => send(JSON.stringify({ fence: String(token) })))

  expect(received).toBeGreaterThan(former)
})

test('one call takes two locks, and a reentrant lock is entered again', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  let balance = 0
  const add = (amount: number): number => (balance += amount)
  const transfer = (from: bigint, to: bigint, signal: AbortSignal): void => {
    signal.throwIfAborted()
    if (from > to) add(10)
  }

  await app.lock(['account/7', 'account/3'], ({ signal, owner }) =>
    transfer(owner('account/7').token, owner('account/3').token, signal),
  )
  const book = (amount: number) => app.lock('balance', () => add(amount), { reentrant: true })
  await app.lock('balance', () => book(5).then(() => book(-2)), { reentrant: true })

  expect(balance).toBe(13)
})

test('a call returns before its release', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock })
  let bookedCount = 0
  const book = (): number => (bookedCount += 1)

  await app.lock('room/7', book, { awaitRelease: false })

  expect([bookedCount, await app.tryLock('room/7', book)]).toEqual([1, { result: 2 }])
})

test('a timeout names the holder, and an operator takes the lock from it', async () => {
  await using group = await ensemble({ peers: 1 })
  const app = await join(group.peer(1), '/shop', { clock: group.clock, id: 'web-1' })
  const replies: unknown[] = []
  const reply = (...parts: unknown[]): unknown => replies.push(parts)
  const book = (): string => 'booked'
  const held = await app.acquire('room/7')

  try {
    await app.lock('room/7', book, { timeoutMs: 2_000, maxRunMs: 30_000 })
  } catch (error) {
    if (!isWaitTimeout(error)) throw error
    reply(error.waitedFor === 'holder' ? 409 : 503, error.holder)
  }
  const holder = await app.holder('room/7')
  const freed = await app.forceRelease('room/7')

  expect(replies).toEqual([[409, 'web-1']])
  expect([holder?.token, freed]).toEqual([held.token, [holder]])
  expect([await app.lock('room/7', book), held.signal.aborted]).toEqual(['booked', true])
})
