/** What peers with an older version of the protocol do not know is not sent to them. */
import { defaultTransportLimits as limits } from '../../src/limits.ts'
import { expect, test } from 'vitest'
import { Codec } from '../../src/codec/codec.ts'
import { FrameSplitter, type Frame } from '../../src/frame.ts'
import { parseSamplePage } from '../suite.ts'

const codec = new Codec({ limits, parsePage: parseSamplePage })

function frameIn(bytes: Uint8Array): Frame {
  const { maxLivenessBytes: liveness, maxControlBytes: control } = limits
  const splitter = new FrameSplitter({ liveness, control })
  splitter.push(bytes)
  const frame = splitter.next()
  if (frame === null) throw new Error('there is no frame')
  return frame
}

test('a peer with version 1 of the protocol receives a goodbye without its successor', () => {
  const bytes = Buffer.concat(codec.encodeData([{ type: 'goodbye', successor: 2 }], 1))

  expect(codec.decodeData(frameIn(new Uint8Array(bytes)))).toEqual([{ type: 'goodbye' }])
})

test('a peer with version 2 of the protocol receives no report', () => {
  const report = { type: 'report', role: 'leader', behind: 0, loopDelayMs: 1 } as const
  const received = [2, 3].map((version) => {
    const bytes = codec.encodeLiveness({ sent: 0, received: 0 }, [report], version)
    return codec.decodeLiveness(frameIn(bytes)).messages
  })

  expect(received).toEqual([[], [report]])
})

test('a peer with version 5 of the protocol receives a report without the capacity', () => {
  const older = { type: 'report', role: 'leader', behind: 0, loopDelayMs: 1 } as const
  const report = { ...older, capacityBytes: 2 ** 40 }
  const received = [5, 6].map((version) => {
    const bytes = codec.encodeLiveness({ sent: 0, received: 0 }, [report], version)
    return codec.decodeLiveness(frameIn(bytes)).messages
  })

  expect(received).toEqual([[older], [report]])
})

test('a peer with version 7 of the protocol receives a report without the host name', () => {
  const older = { type: 'report', role: 'leader', behind: 0, loopDelayMs: 1 } as const
  const report = { ...older, hostname: 'shop-7d9f' }
  const received = [7, 8].map((version) => {
    const bytes = codec.encodeLiveness({ sent: 0, received: 0 }, [report], version)
    return codec.decodeLiveness(frameIn(bytes)).messages
  })

  expect(received).toEqual([[older], [report]])
  expect(codec.encodeLiveness({ sent: 0, received: 0 }, [report], 7)).toEqual(
    codec.encodeLiveness({ sent: 0, received: 0 }, [older], 5),
  )
})
