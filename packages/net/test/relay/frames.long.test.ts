/** The frames of the relay, and what a relay and a client make of invalid ones. FUZZ_RUNS raises the number of cases. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Clock } from '@conclave/runtime'
import { ProtocolError } from '../../src/protocol-error.ts'
import {
  encodeControl,
  forEachMessage,
  MessageEncoder,
  RelayDecoder,
  type ControlFrame,
  type RelayFrame,
} from '../../src/relay/frames.ts'
import { maxFrameBytes } from '../../src/relay/limits.ts'
import { Relay } from '../../src/relay/relay.ts'
import { RelayClient } from '../../src/relay/relay-client.ts'
import type { Stream, StreamReceiver } from '../../src/stream.ts'

const numRuns = Number(process.env['FUZZ_RUNS'] ?? 1_000)
const anyKey = fc
  .string({ unit: 'binary', maxLength: 8 })
  .chain((key) => fc.constantFrom(key, `${key}\ud800`))
const [u32, u48] = [2 ** 32, 2 ** 48].map((end) => fc.integer({ min: 0, max: end - 1 }))
const anyControl = fc.oneof(
  fc.record({ type: fc.constantFrom('ping', 'welcome', 'dismiss', 'goodbye') }),
  fc.record({ type: fc.constant('hello'), boot: u48!, position: u48! }),
  fc.record({
    type: fc.constant('gap'),
    reason: fc.constantFrom('disconnected', 'reconnected', 'overflow'),
  }),
  fc.record({
    type: fc.constant('listen'),
    request: u32!,
    count: u32!,
    route: fc.oneof(anyKey, fc.record({ prefix: anyKey })),
  }),
  fc.record({ type: fc.constant('count'), request: u32!, key: anyKey }),
  fc.record({ type: fc.constant('answer'), request: u32!, count: u32! }),
) satisfies fc.Arbitrary<ControlFrame>
const anyCuts = fc.array(fc.oneof(fc.nat(6), fc.nat(40_000)), { maxLength: 12 })

const anyFrame = fc.oneof(
  anyControl.map(encodeControl),
  fc.tuple(anyKey, fc.array(fc.uint8Array(), { minLength: 1 })).map(([key, messages]) => {
    const encoder = new MessageEncoder(7)
    for (const message of messages) encoder.add(key, message)
    return Buffer.concat(encoder.take())
  }),
)
/** A frame with changed bytes, or with a body that is cut or extended while its length still fits. */
const anyDamaged = fc
  .tuple(
    anyFrame,
    fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 2 }),
    fc.integer({ min: -12, max: 3 }),
  )
  .map(([frame, changes, growth]) => {
    const bytes = Buffer.alloc(
      Math.max(5, frame.length + (changes.length === 1 ? 0 : growth)),
      frame,
    )
    bytes.writeUInt32BE(bytes.length)
    for (const [at, value] of changes) bytes[at % bytes.length] = value
    return bytes
  })
const anyInput = fc.array(fc.oneof(anyFrame, anyFrame, anyDamaged, fc.uint8Array()), {
  maxLength: 8,
})

function decodeAll(bytes: Uint8Array, cuts: readonly number[]): RelayFrame[] {
  const [decoder, frames] = [new RelayDecoder(), [] as RelayFrame[]]
  let at = 0
  for (const size of [...cuts, bytes.length])
    decoder.push(bytes.subarray(at, (at += size)), (frame) =>
      frames.push(
        frame.type === 'messages' ? { ...frame, bytes: Buffer.from(frame.bytes) } : frame,
      ),
    )
  return frames
}

test('control frames survive any division into reads', async () => {
  const check = (frames: ControlFrame[], cuts: number[]): void => {
    expect(decodeAll(Buffer.concat(frames.map(encodeControl)), cuts)).toEqual(frames)
  }

  await fc.assert(fc.property(fc.array(anyControl), anyCuts, check))
})

test('messages keep their channels and their order, in frames with rising numbers', async () => {
  const anySize = fc.oneof(fc.nat(50), fc.nat(40_000))
  const anyTurns = fc.array(fc.array(fc.tuple(fc.constantFrom('a', 'b\udc00'), anySize)), {
    maxLength: 4,
  })
  const check = (turns: [string, number][][], cuts: number[]): void => {
    const encoder = new MessageEncoder(7)
    const pieces = turns.flatMap((turn) => {
      for (const [key, size] of turn) encoder.add(key, Buffer.alloc(size, size))
      return encoder.take()
    })
    const seen = decodeAll(Buffer.concat(pieces), cuts).flatMap((frame, index) => {
      if (frame.type !== 'messages' || frame.sequence !== index + 1) throw new Error(frame.type)
      const messages: [string, number][] = []
      forEachMessage(frame, (start, end) => {
        const isIntact = frame.bytes
          .subarray(start, end)
          .equals(Buffer.alloc(end - start, end - start))
        messages.push([frame.key, isIntact ? end - start : -1])
      })
      return messages
    })

    expect(seen).toEqual(turns.flat())
  }

  await fc.assert(fc.property(anyTurns, anyCuts, check))
})

test('the decoder refuses a frame that is too long before it stores any of it', () => {
  const header = Buffer.alloc(4)
  header.writeUInt32BE(maxFrameBytes + 1)

  expect(() => decodeAll(header, [1])).toThrow(`has ${maxFrameBytes + 1} bytes`)
})

test('the decoder throws only ProtocolError, and accepts only what an encoder could have written', async () => {
  const outcomes = new Set<string>()
  const check = (input: Uint8Array[], cuts: number[]): void => {
    const bytes = Buffer.concat(input)
    let frames: RelayFrame[]
    try {
      frames = decodeAll(bytes, cuts)
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
      return void outcomes.add(error.code)
    }
    const again = Buffer.concat(
      frames.map((one) => (one.type === 'messages' ? one.bytes : encodeControl(one))),
    )
    expect(again.equals(bytes.subarray(0, again.length))).toBe(true)
    for (const frame of frames) {
      if (frame.type === 'messages')
        forEachMessage(frame, (_, end) => expect(end).toBeLessThanOrEqual(frame.bytes.length))
    }
  }
  await fc.assert(fc.property(anyInput, anyCuts, check), { numRuns })

  expect([...outcomes].sort()).toEqual(['FRAME_TOO_LONG', 'FRAME_UNKNOWN', 'MESSAGE_MALFORMED'])
})

/** A stream whose other end is the test. */
function heldStream(): Stream & { feed(bytes: Uint8Array): void; readonly written: Uint8Array[] } {
  let receiver: StreamReceiver | undefined
  const written: Uint8Array[] = []
  return {
    written,
    feed: (bytes) => receiver?.onData(bytes),
    start: (given) => (receiver = given),
    write: (pieces) => written.push(...pieces),
    setPaused: () => undefined,
    destroy: () => (receiver = undefined),
  }
}

const ignore = (): false => false
const deaf = {
  onOpened: ignore,
  onClosed: ignore,
  onRefused: ignore,
  onMessage: ignore,
  onGap: ignore,
}

test('no sequence of frames makes a relay or a client throw, or harms another client', async () => {
  const check = async (input: Uint8Array[], ownId: number): Promise<void> => {
    const turn: (() => void)[] = []
    const clock: Clock = {
      nowMs: () => 0,
      wallMs: () => 0,
      after: () => () => undefined,
      soon: (task) => turn.push(task),
    }
    const network = {
      roster: () => ({ id: ownId, peers: [] }),
      dialRelay: () => Promise.resolve('vacant' as const),
    }
    const relay = new Relay({ clock, network: () => network })
    const [good, asClient, asNeighbour, asRelay] = [
      heldStream(),
      heldStream(),
      heldStream(),
      heldStream(),
    ]
    for (const stream of [good, asClient]) {
      relay.serve(stream)
      stream.feed(encodeControl({ type: 'ping' }))
    }
    good.feed(encodeControl({ type: 'listen', request: 1, count: 1, route: { prefix: '' } }))
    relay.accept(2, asNeighbour)
    asNeighbour.feed(encodeControl({ type: 'hello', boot: 1, position: 0 }))
    const dial = (): Promise<Stream> => Promise.resolve(streams.pop() ?? heldStream())
    const streams = [asRelay]
    new RelayClient({ clock, dial }, deaf).open()
    await Promise.resolve()
    asRelay.feed(encodeControl({ type: 'welcome' }))
    for (const bytes of input) for (const one of [asClient, asNeighbour, asRelay]) one.feed(bytes)
    good.feed(encodeControl({ type: 'listen', request: 2, count: 1, route: 'a' }))
    for (const task of turn) task()

    const last = decodeAll(Buffer.concat(good.written), []).at(-1)
    expect(last).toEqual({ type: 'answer', request: 2, count: 1 })
  }

  await fc.assert(fc.property(anyInput, fc.constantFrom(1, 3), check), { numRuns })
})

test('a client announces a gap on each connection, until a goodbye confirms it', async () => {
  const turn: (() => void)[] = []
  const clock: Clock = {
    nowMs: () => 0,
    wallMs: () => 0,
    after: () => () => undefined,
    soon: (task) => turn.push(task),
  }
  const streams: ReturnType<typeof heldStream>[] = []
  const dial = (): Promise<Stream> => Promise.resolve(streams[streams.push(heldStream()) - 1]!)
  const client = new RelayClient({ clock, dial }, deaf)
  /** Returns the frames that the client sends on its next connection, which ends with `last`. */
  const serve = async (last: Uint8Array, work?: () => unknown): Promise<string[]> => {
    await Promise.resolve()
    const stream = streams.at(-1)!
    stream.feed(encodeControl({ type: 'welcome' }))
    work?.()
    for (const task of turn.splice(0)) task()
    stream.feed(last)
    return decodeAll(Buffer.concat(stream.written), []).map(({ type }) => type)
  }
  const [garbage, goodbye] = [Buffer.alloc(4), encodeControl({ type: 'goodbye' })]
  client.open()

  expect(await serve(garbage, () => client.publish('a', garbage))).toContain('messages')
  expect(await serve(garbage)).toContain('gap')
  expect(await serve(goodbye)).toContain('gap')
  expect(await serve(goodbye)).not.toContain('gap')
})
