/** Forwarded requests: every request that can be sent can be read, even an invalid one. */
import { makeZxid, type Message, type SessionId, type WriteRequest } from '@conclave/core/internal'
import { isDeepStrictEqual } from 'node:util'
import { expect, test } from 'vitest'
import { Codec } from '../../src/codec/codec.ts'
import { FrameSplitter } from '../../src/frame.ts'
import { defaultTransportLimits } from '../../src/limits.ts'
import { parseSamplePage } from '../suite.ts'

function carryData(messages: readonly Message[]): Message[] {
  const codec = new Codec({ limits: defaultTransportLimits, parsePage: parseSamplePage })
  const splitter = new FrameSplitter({ control: defaultTransportLimits.maxControlBytes })
  splitter.push(new Uint8Array(Buffer.concat(codec.encodeData(messages))))
  const carried: Message[] = []
  for (let frame = splitter.next(); frame !== null; frame = splitter.next()) {
    carried.push(...codec.decodeData(frame))
  }
  return carried
}

test('requests with many identities and ACL entries are split into frames that can be read', () => {
  const identities = Array.from({ length: 64 }, (_, index) => {
    return { scheme: 'digest', id: `user${String(index)}:hash` }
  })
  const acl = identities.map((one) => ({ permissions: -1, ...one }))
  const request: WriteRequest = { type: 'set-acl', path: '/a', acl, version: -1 }
  const requests = Array.from({ length: 3_000 }, (_, index) => {
    const sender = { session: 1 as SessionId, hostedSince: makeZxid(1, 1), identities }
    return { ...sender, requestId: index + 1, request }
  })

  const carried = carryData([{ type: 'requests', requests }])

  const ids = carried.flatMap((one) => (one.type === 'requests' ? one.requests : []))
  expect(ids.map(({ requestId }) => requestId)).toEqual(requests.map((one) => one.requestId))
  expect(ids[0]).toEqual(requests[0])
})

test('the identities of a session are sent once per frame, not with each request', () => {
  const identities = Array.from({ length: 64 }, (_, index) => {
    return { scheme: 'digest', id: `user${String(index)}:hash` }
  })
  const request: WriteRequest = { type: 'set', path: '/a', data: null, version: -1 }
  const requests = Array.from({ length: 4_000 }, (_, index) => {
    const shown = index % 2 === 0 ? identities : []
    const sender = { session: 1 as SessionId, hostedSince: makeZxid(1, 1), identities: shown }
    return { ...sender, requestId: index + 1, request }
  })
  const message: Message = { type: 'requests', requests }
  const codec = new Codec({ limits: defaultTransportLimits, parsePage: parseSamplePage })

  expect(Buffer.concat(codec.encodeData([message])).length).toBeLessThan(4_000 * 100)
  const carried = carryData([message]).flatMap((one) =>
    one.type === 'requests' ? one.requests : [],
  )
  expect(carried).toEqual(requests)
})

test('invalid permissions arrive unchanged, so that the leader refuses them', () => {
  const entry = { permissions: -1, scheme: 'x'.repeat(1_000), id: 'x'.repeat(60_000) }
  const create = { type: 'create', path: '/a', data: null, sequential: false } as const
  const request: WriteRequest = { ...create, mode: { ttlMs: -1 }, acl: [entry], parents: false }
  const sender = { session: 1 as SessionId, hostedSince: makeZxid(1, 1), identities: [] }
  const message: Message = { type: 'requests', requests: [{ ...sender, requestId: 1, request }] }

  expect(carryData([message])).toEqual([message])
})

test('frames that are packed after a very large one are as usual', () => {
  const sender = { session: 1 as SessionId, hostedSince: makeZxid(1, 1), identities: [] }
  const messages = [1, 2_000_000, 70, 3_000].map((length, index): Message => {
    const data = new Uint8Array(length).fill(index)
    const request: WriteRequest = { type: 'set', path: `/${'ä€'.repeat(40)}`, data, version: -1 }
    return { type: 'requests', requests: [{ ...sender, requestId: index + 1, request }] }
  })

  expect(isDeepStrictEqual(carryData(messages), messages)).toBe(true)
})
