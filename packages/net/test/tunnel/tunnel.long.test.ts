import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import { mailboxAddressOf } from '@conclave/core/internal'
import type { Clock } from '@conclave/runtime'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import type { Purpose } from '../../src/handshake/hello.ts'
import { growingMs, maxTableBytes, windowBytes } from '../../src/tunnel/limits.ts'
import { decodeSite } from '../../src/tunnel/site.ts'
import { Tunnel, type Visit } from '../../src/tunnel/tunnel.ts'
import { MemoryMailboxes, type CallKind, type Fault } from './memory-mailboxes.ts'

const clock: Clock = {
  nowMs: () => Date.now(),
  wallMs: () => Date.now(),
  after(ms, callback) {
    const timer = setTimeout(callback, Math.ceil(ms))
    return () => clearTimeout(timer)
  },
  soon: (callback) => void setTimeout(callback),
}
const pass = (ms: number): Promise<unknown> => vi.advanceTimersByTimeAsync(ms)
const [first, second] = ['aa'.repeat(16), 'bb'.repeat(16)]

/** One end of a connection, and all that has happened to it. */
class End {
  readonly socket: Socket
  readonly #chunks: Buffer[] = []
  error: string | undefined

  constructor(socket: Socket) {
    this.socket = socket
    socket.on('data', (chunk: Buffer) => this.#chunks.push(chunk))
    socket.on('error', ({ message }) => (this.error = message))
  }

  get received(): Buffer {
    return Buffer.concat(this.#chunks)
  }
}

class Process {
  readonly tunnel: Tunnel
  readonly accepted: End[] = []
  readonly warnings: string[] = []
  faultOf: (kind: CallKind) => Fault | undefined = () => undefined

  constructor(directoryId: string | undefined, site = 'heroku', hasBell = true) {
    const openMailbox = table.opener({ clock, hasBell, faultOf: (kind) => this.faultOf(kind) })
    const warn = (code: string, message: string): void =>
      void this.warnings.push(`${code}: ${message}`)
    this.tunnel = new Tunnel({ directoryId, site: decodeSite(site), openMailbox, clock, warn })
    if (directoryId !== undefined) this.tunnel.listen((one) => this.accepted.push(new End(one)))
  }

  async dial(to: string, purpose: Purpose = 'data', visit?: Visit): Promise<End> {
    const end = new End(this.tunnel.dial(mailboxAddressOf(to), purpose, visit)!)
    await pass(1_100)
    return end
  }
}

let table: MemoryMailboxes

async function connected(hasBell = true, purpose: Purpose = 'data') {
  const [dialler, acceptor] = [first, second].map((id) => new Process(id, 'heroku', hasBell))
  const here = await dialler!.dial(second, purpose)
  return { dialler: dialler!, acceptor: acceptor!, here, there: acceptor!.accepted[0]! }
}

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] })
  table = new MemoryMailboxes()
})
afterEach(() => void vi.useRealTimers())

describe('a connection', () => {
  test.each([true, false])('carries many windows each way, with a bell: %s', async (hasBell) => {
    const { here, there } = await connected(hasBell)
    const bytes = randomBytes(5 * windowBytes + 1)

    here.socket.write(bytes)
    there.socket.write(bytes)
    await pass(200)

    expect([here.received.equals(bytes), there.received.equals(bytes)]).toEqual([true, true])
  })

  test('delivers each byte once although answers of the database are lost', async () => {
    const { dialler, acceptor, here, there } = await connected()
    let count = 0
    dialler.faultOf = acceptor.faultOf = () => (++count % 3 === 0 ? 'loses the answer' : undefined)

    for (const letter of 'abcdefgh') {
      here.socket.write(letter)
      await pass(150)
    }
    await pass(1_000)

    expect([String(there.received), there.error]).toEqual(['abcdefgh', undefined])
  })

  test('ends on both sides at a lost letter, and delivers nothing after it', async () => {
    const { acceptor, here, there } = await connected()
    acceptor.faultOf = () => 'refuses'
    here.socket.write('a')
    await pass(50)

    table.empty()
    acceptor.faultOf = () => undefined
    here.socket.write('b')
    await pass(500)

    expect([String(there.received), there.error]).toEqual(['', 'the database has lost a letter'])
    expect(here.socket.destroyed).toBe(true)
  })

  test('outlasts any pause of its users, and ends when the other process falls silent', async () => {
    const { acceptor, here, there } = await connected()
    await pass(100_000)
    expect([here.error, there.error]).toEqual([undefined, undefined])

    acceptor.faultOf = () => 'hangs'
    await pass(47_000)

    expect(here.error).toBe('the other side has fallen silent')
  })

  test('leaves one window in the table for a process that reads no more', async () => {
    const { acceptor, here } = await connected()
    acceptor.faultOf = () => 'hangs'

    here.socket.write(Buffer.alloc(4 * windowBytes))
    await pass(2_000)

    expect(table.bytesFor(second)).toBeGreaterThan(windowBytes)
    expect(table.bytesFor(second)).toBeLessThan(windowBytes + 200)
  })

  test('delivers what was written before its close, and frees a writer that waits', async () => {
    const { here, there } = await connected()
    here.socket.pause()
    there.socket.write(Buffer.alloc(4 * windowBytes))
    await pass(100)

    here.socket.write('bye')
    here.socket.destroy()
    await pass(100)

    expect([String(there.received), there.error]).toEqual(['bye', undefined])
    expect(there.socket.destroyed).toBe(true)
  })

  test('outlasts an outage of 2 s, and ends with a warning in a longer one', async () => {
    const { dialler, here, there } = await connected()
    dialler.faultOf = () => 'refuses'
    here.socket.write('a')
    await pass(2_000)
    dialler.faultOf = () => undefined
    await pass(200)
    expect([String(there.received), dialler.warnings]).toEqual(['a', []])

    dialler.faultOf = () => 'refuses'
    await pass(10_000)

    expect(here.error).toBe('the database refuses')
    expect(dialler.warnings).toEqual([
      'CONCLAVE_TUNNEL_FAILED: connections through the database fail: the database refuses',
    ])
  })

  test('is reset once the side that has given it up gets its next packet', async () => {
    const { dialler, there } = await connected()
    dialler.faultOf = () => 'refuses'
    await pass(5_000)
    dialler.faultOf = () => undefined

    there.socket.write('a')
    await pass(2_000)

    expect(there.error).toBe('the other side has lost the connection')
  })

  test('does not continue with another run of the same directory', async () => {
    const { acceptor, here } = await connected()
    acceptor.faultOf = () => 'hangs'
    table.empty()
    const successor = new Process(second)

    here.socket.write('a')
    await pass(2_000)

    expect([successor.accepted, String(here.received)]).toEqual([[], ''])
  })

  test('ignores a row that is no letter', async () => {
    const { here, there } = await connected()

    table.insert(second, Buffer.from('no letter'))
    here.socket.write('a')
    await pass(50)

    expect(String(there.received)).toBe('a')
  })
})

describe('a dial', () => {
  test('leaves a network address to TCP', () => {
    expect(new Process(first).tunnel.dial({ host: 'db', port: 1 }, 'data')).toBeUndefined()
  })

  test('learns at once why the database cannot be used', async () => {
    const dialler = new Process(first)
    dialler.faultOf = (kind) => (kind === 'send' ? 'refuses' : undefined)

    expect((await dialler.dial(second)).error).toBe('the database refuses')
  })

  test.each([
    ['render', 'at the site render, and the service at the site heroku.*add conclave.site=heroku'],
    ['heroku 17', 'in the preview 17, and the service in no preview'],
  ])('from "%s" is refused with the reason, and wakes no replica', async (site, reason) => {
    const acceptor = new Process(second)

    const { error } = await new Process(first, site).dial(second)

    expect(error).toMatch(new RegExp(reason))
    expect([acceptor.accepted, table.counts.active]).toEqual([[], 0])
  })

  test('of a guest is accepted from another site, and learns why it may take no work', async () => {
    const acceptor = new Process(second)
    const onAccepted = vi.fn<Visit['onAccepted']>()

    await new Process(undefined, '').dial(second, 'client', { standing: 'guest', onAccepted })

    expect(acceptor.accepted).toHaveLength(1)
    expect(onAccepted).toHaveBeenCalledWith(expect.stringContaining('on no known platform'))
  })
})

describe('the cost', () => {
  test('of a dormant replica is two reads a second on a borrowed connection', async () => {
    const { here } = await connected(false)
    here.socket.destroy()
    await pass(4_000)
    Object.assign(table.counts, { send: 0, take: 0, active: 0 })

    await pass(10_000)

    expect(table.counts).toMatchObject({ send: 0, active: 0 })
    expect(table.counts.take).toBeLessThanOrEqual(2 * 20)
  })

  test('of heartbeats is no faster polling, unless the link hurries', async () => {
    const { dialler, here } = await connected(false, 'liveness')
    const takesIn = async (act: () => void): Promise<number> => {
      const before = table.counts.take
      for (let count = 0; count < 4; count += 1) await pass((act(), 250))
      return table.counts.take - before
    }

    expect(await takesIn(() => here.socket.write('ping'))).toBeLessThan(30)
    expect(await takesIn(() => dialler.tunnel.hurry())).toBeGreaterThan(60)
  })
})

describe('a table with dead rows', () => {
  const growTo = (bytes: number): Promise<unknown> => ((table.tableBytes = bytes), pass(1_000))

  test('is reported while it grows, long before anything stops', async () => {
    table.tableBytes = maxTableBytes.quiet
    const { dialler } = await connected()
    const relay = await dialler.dial(second, 'relay')
    expect(dialler.warnings).toEqual([])

    await growTo(maxTableBytes.relay / 2)
    await pass(2 * growingMs)

    expect(dialler.warnings).toEqual([
      expect.stringMatching(/^CONCLAVE_TUNNEL_BLOATED: .* 1024 MiB.* stop at 4096 MiB/),
    ])
    expect(relay.socket.destroyed).toBe(false)
  })

  test('stops direct messages first, until it no longer grows', async () => {
    await growTo(1)
    const { dialler, here } = await connected()
    const relay = await dialler.dial(second, 'relay')

    await growTo(maxTableBytes.relay)
    expect([relay.socket.destroyed, here.socket.destroyed]).toEqual([true, false])
    expect((await dialler.dial(second, 'relay')).error).toMatch('2048 MiB, so direct messages stop')

    await pass(growingMs)
    expect((await dialler.dial(second, 'relay')).socket.destroyed).toBe(false)
  })

  test('stops all connections at its limit, until it has shrunk', async () => {
    const { dialler, here } = await connected()

    await growTo(maxTableBytes.all)
    await pass(2 * growingMs)
    const { send } = table.counts
    expect((await dialler.dial(second)).error).toMatch('4096 MiB, so all connections stop')
    expect([here.socket.destroyed, table.counts.send]).toEqual([true, send])

    await growTo(1)
    expect((await dialler.dial(second, 'relay')).socket.destroyed).toBe(false)
  })
})

describe('close', () => {
  test('tells the other side', async () => {
    const { dialler, there } = await connected()

    await Promise.all([dialler.tunnel.close(), pass(50)])

    expect([there.socket.destroyed, there.error]).toEqual([true, undefined])
  })

  test.each([undefined, 'refuses', 'hangs'] as const)(
    'takes at most 500 ms at any moment of a dial, and ends the statements; fault: %s',
    async (fault) => {
      for (const afterMs of [0, 1, 2, 3, 600]) {
        const dialler = new Process(first)
        dialler.faultOf = () => fault
        const socket = dialler.tunnel.dial(mailboxAddressOf(second), 'data')!
        await pass(afterMs)
        const onClosed = vi.fn<() => void>()

        void dialler.tunnel.close().then(onClosed)
        await pass(500)
        const counts = { ...table.counts }
        await pass(5_000)

        expect([onClosed.mock.calls.length, socket.destroyed]).toEqual([1, true])
        expect([table.counts, vi.getTimerCount()]).toEqual([counts, 0])
      }
    },
  )
})
