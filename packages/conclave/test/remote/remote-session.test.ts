/** A session over the wire against a scripted server: outcomes, states, limits and requests. */
import { CoordinationError } from '@conclave/core'
import { protocolVersion } from '@conclave/core/internal'
import {
  readCreateRequest,
  readMultiRequest,
  readWatchedPathRequest,
  wireErrors,
  writeMultiResponse,
  writeStat,
  xids,
} from '@conclave/zookeeper'
import { describe, expect, test } from 'vitest'
import { rejectionOf } from '../local/scripted-host.ts'
import { ScriptedWorld, settle, timeoutMs } from './scripted-world.ts'

/** Returns code and outcome of the error that a promise rejects with. */
async function refused(promise: Promise<unknown>): Promise<string> {
  const error = await rejectionOf(promise)
  if (!(error instanceof CoordinationError)) throw error as Error
  return `${error.code}, ${error.outcome}`
}

describe('C1: a write that loses its connection', () => {
  test('a write that was sent is unknown, and is not sent again', async () => {
    const world = new ScriptedWorld()
    const written = refused(world.session.set('/a', 'x'))
    world.breakAndDial()
    expect(await written).toBe('RESULT_LOST, unknown')
    world.greet()

    expect(world.takeNames()).toEqual(['sync /'])
  })

  test('a write that was not sent waits for the next connection', async () => {
    const world = new ScriptedWorld()
    world.breakAndDial()
    const written = world.session.delete('/a')
    world.greet()
    expect(world.takeNames()).toEqual(['delete /a'])
    world.reply(1, 5)

    await written
  })

  test('a write is not applied if the session ends before it is sent', async () => {
    const world = new ScriptedWorld()
    const sent = refused(world.session.set('/a', 'x'))
    world.breakAndDial()
    const unsent = refused(world.session.set('/b', 'x'))
    world.greet(0)

    expect(await Promise.all([sent, unsent])).toEqual([
      'RESULT_LOST, unknown',
      'SESSION_EXPIRED, not-applied',
    ])
    expect(world.session.state).toBe('expired')
    expect(world.clock.timerCount).toBe(0)
  })

  test('a cancelled write is unknown if it was sent, otherwise not applied', async () => {
    const world = new ScriptedWorld()
    const sent = refused(world.session.set('/a', 'x', { timeoutMs: 100 }))
    world.pass(150)
    expect(await sent).toBe('TIMEOUT, unknown')
    world.breakAndDial()
    const unsent = refused(world.session.set('/b', 'x', { timeoutMs: 100 }))
    world.pass(150)
    expect(await unsent).toBe('TIMEOUT, not-applied')
    world.greet()

    expect(world.takeNames()).toEqual(['sync /'])
  })

  test('a write of several requests is unknown as a whole', async () => {
    const world = new ScriptedWorld()
    const written = refused(world.session.delete('/a', { recursive: true }))
    world.reply(1, 5, wireErrors.notEmpty)
    await settle()
    world.reply(2, 5, 0, (writer) => writer.strings([]))
    await settle()
    expect(world.takeNames()).toEqual(['delete /a', 'getChildren /a', 'multi'])
    world.breakAndDial()

    expect(await written).toBe('RESULT_LOST, unknown')
  })
})

describe('states', () => {
  test('S8: suspended after the deadline, connected once a quorum confirms it; certain() stays aborted', async () => {
    const world = new ScriptedWorld()
    const { session } = world
    const told: string[] = []
    session.on('state', (state) => told.push(state))
    const certain = session.certain()
    world.breakAndDial()
    world.pass(timeoutMs * 0.8)
    expect([session.state, certain.aborted]).toEqual(['connected', false])
    world.pass(timeoutMs * 0.1)
    expect([session.state, certain.aborted]).toEqual(['suspended', true])
    world.breakAndDial()
    world.greet()
    world.pass(350)
    expect(session.state).toBe('suspended')
    world.reply(xids.leasePing, 1, 0, (writer) => {
      writer.int(8_000)
      writer.string(null)
      writer.int(protocolVersion)
    })
    world.pass(350)
    await settle()

    expect(session.state).toBe('connected')
    expect(certain.aborted).toBe(true)
    expect(session.certain().aborted).toBe(false)
    expect(told).toEqual(['suspended', 'connected'])
  })

  test.each([
    [1_000, 1_000],
    [60_000, timeoutMs / 5],
  ])('graceMs %i aborts certain() %i ms earlier', (graceMs, earlierMs) => {
    const world = new ScriptedWorld({ graceMs })
    const certain = world.session.certain()
    world.loseServers()
    world.pass(0.85 * timeoutMs - earlierMs - 50)
    expect(certain.aborted).toBe(false)
    world.pass(50)

    expect(certain.aborted).toBe(true)
  })

  test.each(['the header', 'an operation'])(
    'a session has ended when %s of a reply says that it has expired',
    async (where) => {
      const world = new ScriptedWorld()
      const { session } = world
      const seen = session
        .txn()
        .check('/a', 1)
        .commit()
        .catch((error: unknown) => [(error as CoordinationError).code, session.alive.aborted])
      const error = wireErrors.sessionExpired
      if (where === 'the header') world.reply(1, 1, error)
      else world.reply(1, 1, 0, (writer) => writeMultiResponse(writer, [{ opcode: -1, error }]))

      expect(await seen).toEqual(['SESSION_EXPIRED', true])
    },
  )

  test('a session expires here if no server answers for longer than servers keep it', async () => {
    const world = new ScriptedWorld()
    const { session } = world
    const told: string[] = []
    session.on('state', (state) => told.push(state))
    const read = refused(session.get('/a'))
    world.loseServers()
    world.pass(timeoutMs * 1.6)

    expect(await read).toBe('SESSION_EXPIRED, not-applied')
    expect(session.alive.reason).toMatchObject({ code: 'SESSION_EXPIRED' })
    expect(told).toEqual(['suspended', 'expired'])
    expect(world.clock.timerCount).toBe(0)
  })

  test('close without a server rejects after its timeout and leaves no timer', async () => {
    const world = new ScriptedWorld()
    world.loseServers()
    const closed = refused(world.session.close({ timeoutMs: 1_000 }))
    expect(world.session.state).toBe('closed')
    world.pass(1_050)
    expect(await closed).toBe('TIMEOUT, unknown')
    world.pass(timeoutMs)
    await settle()

    expect(world.clock.timerCount).toBe(0)
  })

  test('close resolves if the session has ended already', async () => {
    const world = new ScriptedWorld()
    const closed = world.session.close()
    world.breakAndDial()
    world.greet(0)

    await closed
    expect(world.session.state).toBe('closed')
  })
})

describe('bounds', () => {
  test('calls beyond the limits of waiting calls are BUSY', async () => {
    const limits = { maxSessionRequests: 2, maxSessionReads: 1 }
    const world = new ScriptedWorld({ limits })
    const { session } = world
    const waiting = [session.set('/a', ''), session.set('/a', ''), session.exists('/a')]
    expect(await refused(session.set('/a', ''))).toBe('BUSY, not-applied')
    expect(await refused(session.get('/a'))).toBe('BUSY, not-applied')
    for (const xid of [1, 2, 3]) world.reply(xid, 5, wireErrors.noNode)
    await Promise.allSettled(waiting)
    const next = refused(session.get('/a'))
    world.reply(4, 5, wireErrors.noNode)

    expect(await next).toBe('NO_NODE, not-applied')
  })

  test('writes beyond maxWaitingBytes are BUSY', async () => {
    const world = new ScriptedWorld({ limits: { maxWaitingBytes: 1_000 } })
    world.breakAndDial()
    const waiting = refused(world.session.set('/a', 'x'.repeat(900)))
    expect(await refused(world.session.set('/a', 'x'.repeat(900)))).toBe('BUSY, not-applied')
    world.greet(0)

    expect(await waiting).toBe('SESSION_EXPIRED, not-applied')
  })

  test('data above 1 MiB is sent if maxFrameBytes is raised', async () => {
    const world = new ScriptedWorld({ maxFrameBytes: 3 * 2 ** 20 })
    const written = refused(world.session.set('/a', new Uint8Array(2 * 2 ** 20)))
    world.reply(1, 5, wireErrors.noNode)

    expect(await written).toBe('NO_NODE, not-applied')
  })

  test('a request longer than maxFrameBytes is not sent', async () => {
    const world = new ScriptedWorld({ maxFrameBytes: 2_000 })

    expect(await refused(world.session.set('/a', 'x'.repeat(2_000)))).toBe(
      'LIMIT_EXCEEDED, not-applied',
    )
    expect(world.takeNames()).toEqual([])
  })

  test('an answer that is too long rejects its own read', async () => {
    const world = new ScriptedWorld()
    const listed = refused(world.session.children('/many'))
    world.sayBytes(Buffer.from([0x10, 0, 0, 0]))

    expect(await listed).toBe('LIMIT_EXCEEDED, not-applied')
  })

  test('an answer that is too long rejects its scan and is not requested again', async () => {
    const world = new ScriptedWorld()
    const scanned = refused(world.session.scan('/many').next())
    world.replyData(1, 5, 'x')
    await settle()
    world.replyArmed(2, 5)
    world.replyData(3, 5, 'x')
    world.sayBytes(Buffer.from([0x10, 0, 0, 0]))
    world.breakAndDial()
    world.greet()

    expect(world.takeNames()).toEqual(['removeWatches /many'])
    expect(await scanned).toBe('LIMIT_EXCEEDED, not-applied')
  })
})

describe('requests', () => {
  test('a linearizable read is sent after a sync', async () => {
    const world = new ScriptedWorld()
    const read = world.session.get('/a', { read: 'linearizable' })
    expect(world.takeNames()).toEqual(['sync /', 'getData /a'])
    world.reply(1, 5, 0, (writer) => writer.string('/'))
    world.replyData(2, 5, 'x')

    expect(Buffer.from((await read).data).toString()).toBe('x')
  })

  test('a linearizable read rejects if its sync fails', async () => {
    const world = new ScriptedWorld()
    const read = refused(world.session.get('/a', { read: 'linearizable' }))
    world.reply(1, 5, wireErrors.throttledOp)
    world.replyData(2, 5, 'old')

    expect(await read).toBe('BUSY, not-applied')
  })

  test('with a chroot, servers get full paths and applications get their own', async () => {
    const world = new ScriptedWorld({ chroot: '/app' })
    const { session } = world
    const read = session.get('/')
    expect(readWatchedPathRequest(world.take()[0]!.body).path).toBe('/app')
    world.replyData(1, 5, 'x')
    await read
    const created = session.create('/n-', 'x', { sequential: true })
    expect(readCreateRequest(world.take()[0]!.body).path).toBe('/app/n-')
    world.reply(2, 6, 0, (writer) => {
      writer.string('/app/n-0000000001')
      for (let field = 0; field < 17; field += 1) writer.int(0)
    })
    expect((await created).path).toBe('/n-0000000001')
    const committed = session.txn().delete('/a').check('/b', 3).commit()
    expect(readMultiRequest(world.take()[0]!.body).map(({ request }) => request.path)).toEqual([
      '/app/a',
      '/app/b',
    ])
    world.reply(3, 7, 0, (writer) => {
      writeMultiResponse(writer, [
        { opcode: -1, error: 0 },
        { opcode: -1, error: wireErrors.badVersion },
      ])
    })

    expect(await rejectionOf(committed)).toMatchObject({ code: 'BAD_VERSION', path: '/b' })
  })

  test('create with parents succeeds if others create the ancestors meanwhile', async () => {
    const world = new ScriptedWorld()
    const created = refused(world.session.create('/a/b', 'x', { parents: true }))
    world.reply(1, 5, wireErrors.noNode)
    await settle()
    world.reply(2, 5, wireErrors.noNode)
    await settle()
    world.reply(3, 6, 0, (writer) => {
      writeMultiResponse(writer, [
        { opcode: -1, error: wireErrors.nodeExists },
        { opcode: -1, error: wireErrors.runtimeInconsistency },
      ])
    })
    await settle()
    expect(world.takeNames()).toEqual(['create2 /a/b', 'exists /a', 'multi', 'create2 /a/b'])
    world.reply(4, 7, wireErrors.nodeExists)

    expect(await created).toBe('NODE_EXISTS, not-applied')
  })

  test('the stat of a create in a transaction is read afterwards on servers before 3.9', async () => {
    const world = new ScriptedWorld()
    const committed = world.session.txn().create('/a', 'x').create('/gone').delete('/gone').commit()
    world.reply(1, 5, 0, (writer) => {
      writeMultiResponse(writer, [
        { opcode: 1, path: '/a' },
        { opcode: 1, path: '/gone' },
        { opcode: 2 },
      ])
    })
    await settle()
    expect(world.takeNames()).toEqual(['multi', 'exists /a', 'exists /gone'])
    const stat = { mzxid: 5, ctime: 7, mtime: 7, version: 0, cversion: 0, aversion: 0, pzxid: 5 }
    const size = { ephemeralOwner: 0, dataLength: 1, numChildren: 0 }
    world.reply(2, 5, 0, (writer) => writeStat(writer, { czxid: 5, ...stat, ...size }))
    world.reply(3, 5, wireErrors.noNode)

    expect((await committed).results).toMatchObject([
      { type: 'create', path: '/a', stat: { czxid: 5, ctime: 7, dataLength: 1 } },
      { type: 'create', path: '/gone', stat: { czxid: 5, ctime: 0 } },
      { type: 'delete' },
    ])
  })

  test('C1: create with parents resolves if its transaction was committed just before the timeout', async () => {
    const world = new ScriptedWorld()
    const created = world.session.create('/a/b', 'x', { parents: true, timeoutMs: 100 })
    world.reply(1, 5, wireErrors.noNode)
    await settle()
    world.reply(2, 5, wireErrors.noNode)
    await settle()
    const stat = { czxid: 6, mzxid: 6, ctime: 7, mtime: 7, version: 0, cversion: 0, aversion: 0 }
    const size = { ephemeralOwner: 0, dataLength: 1, numChildren: 0, pzxid: 6 }
    world.reply(3, 6, 0, (writer) => {
      writeMultiResponse(writer, [
        { opcode: 15, path: '/a', stat: { ...stat, ...size } },
        { opcode: 15, path: '/a/b', stat: { ...stat, ...size } },
      ])
    })
    world.clock.advance(150)

    expect(await created).toMatchObject({ path: '/a/b', stat: { czxid: 6 } })
  })

  test('requests that are sent together share one deadline: no promise rejects unhandled', async () => {
    const world = new ScriptedWorld()
    const { clock } = world
    const deep = '/a'.repeat(30)
    const created = refused(world.session.create(deep, 'x', { parents: true, timeoutMs: 1_000 }))
    world.take()
    const stoodMs = clock.nowMs()
    let passedMs = 0
    clock.nowMs = () => {
      passedMs += 50
      return stoodMs + passedMs
    }
    world.reply(1, 5, wireErrors.noNode)
    await settle()
    expect(world.takeNames()).toHaveLength(29)
    clock.advance(1_000)

    expect(await created).toBe('TIMEOUT, not-applied')
  })

  test('a transaction with a wrong answer is RESULT_LOST', async () => {
    const world = new ScriptedWorld()
    const committed = refused(world.session.txn().delete('/a').commit())
    world.reply(1, 5, 0, (writer) => writeMultiResponse(writer, []))

    expect(await committed).toBe('RESULT_LOST, unknown')
  })

  test('the error for BadArguments also names the size as a possible reason', async () => {
    const world = new ScriptedWorld()
    const written = rejectionOf(world.session.set('/a', 'long'))
    const read = rejectionOf(world.session.findAll(['/a', '/b']))
    world.reply(1, 5, wireErrors.badArguments)
    world.reply(2, 5, wireErrors.badArguments)
    const message = expect.stringContaining('more than the server takes') as string

    expect(await written).toMatchObject({ code: 'BAD_ARGUMENT', path: '/a', message })
    expect(await read).toMatchObject({ code: 'BAD_ARGUMENT', message })
  })

  test('calls that the server or the protocol does not support are UNIMPLEMENTED', async () => {
    const world = new ScriptedWorld()
    const { session } = world
    const created = refused(session.create('/a', 'x', { mode: { ttlMs: 5 } }))
    world.reply(1, 5, wireErrors.unimplemented)
    expect(await created).toBe('UNIMPLEMENTED, not-applied')
    expect(await refused(session.create('/a-', 'x', { mode: 'container', sequential: true }))).toBe(
      'UNIMPLEMENTED, not-applied',
    )

    expect(() => session.peek('/a')).toThrow(expect.objectContaining({ code: 'UNIMPLEMENTED' }))
  })

  test.each([
    [wireErrors.throttledOp, 5, 'BUSY, not-applied'],
    [wireErrors.operationTimeout, 5, 'BUSY, not-applied'],
    [wireErrors.operationTimeout, 0, 'TIMEOUT, unknown'],
    [wireErrors.noAuth, 5, 'NO_AUTH, not-applied'],
    [wireErrors.quotaExceeded, 5, 'QUOTA_EXCEEDED, not-applied'],
    [wireErrors.systemError, 5, 'RESULT_LOST, unknown'],
    [-9_999, 5, 'RESULT_LOST, unknown'],
  ])('the error %d of a write, at zxid %d, is %s', async (error, zxid, verdict) => {
    const world = new ScriptedWorld()
    const written = refused(world.session.set('/a', 'x'))
    world.reply(1, zxid, error)

    expect(await written).toBe(verdict)
  })
})
