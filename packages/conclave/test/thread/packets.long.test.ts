/** Messages between the threads, packed. */
import {
  makeZxid,
  noSession,
  type Delivery,
  type Operation,
  type SessionId,
  type WriteRequest,
  type WriteResult,
} from '@conclave/core/internal'
import { expect, test } from 'vitest'
import { publicStat } from '../../src/session/local/session-results.ts'
import type { Mail, ToPeer } from '../../src/thread/messages/messages.ts'
import { packMail, unpackMail } from '../../src/thread/messages/packed-mail.ts'
import {
  freeBatches,
  packRequests,
  unpackRequests,
} from '../../src/thread/messages/packed-requests.ts'

const zxid = makeZxid(3, 7)
const session = zxid as number as SessionId
const path = '/é/😀'
const values = [null, ...[0, 3, 8, 300, 5_000].map((length) => new Uint8Array(length).fill(9))]
const acl = [{ permissions: 1, scheme: 'world', id: 'anyone' }]
const someone = [{ scheme: 'digest', id: 'a:b' }]

const operations: Operation[] = [
  ...values.map((data, version) => ({ type: 'set', path, data, version: version - 2 }) as const),
  ...(['persistent', 'ephemeral', 'container', { ttlMs: 2 ** 40 - 1 }] as const).map(
    (mode, at) =>
      ({ type: 'create', path, data: values[at]!, mode, sequential: at > 1, acl: null }) as const,
  ),
  { type: 'create', path, data: null, mode: 'persistent', sequential: false, acl },
  { type: 'delete', path, version: 4 },
]
const writes: WriteRequest[] = [
  ...operations.flatMap((one): WriteRequest[] => {
    if (one.type === 'create') return [true, false].map((parents) => ({ ...one, parents }))
    if (one.type === 'delete') return [true, false].map((recursive) => ({ ...one, recursive }))
    return one.type === 'set' ? [one] : []
  }),
  { type: 'transaction', operations: [{ type: 'check', path, version: 1 }, ...operations] },
  { type: 'set-acl', path, acl, version: -1 },
  { type: 'close-session' },
]
const requests: ToPeer[] = [
  ...writes.map((request, call): ToPeer => ({
    type: 'submit',
    event: { type: 'request-received', session, call, request },
  })),
  { type: 'submit', event: { type: 'watch-added', session, watch: 2, path, depth: 'children' } },
  { type: 'submit', event: { type: 'watch-removed', session, watch: 2 } },
  { type: 'submit', event: { type: 'call-aborted', call: 3 } },
  ...[[], someone].flatMap((identities): ToPeer[] => [
    ...[zxid, 'initial' as const].map((since): ToPeer => ({
      type: 'begin',
      series: 4,
      request: { type: 'beginning', since, path, depth: 'subtree', identities },
    })),
    ...[{ type: 'exists', path } as const, { type: 'findAll', path, paths: [path] } as const].map(
      (read): ToPeer => ({ type: 'ask', number: 5, request: { type: 'read', read, identities } }),
    ),
  ]),
  { type: 'continue', series: 5 },
]

function arrived(sent: readonly ToPeer[]): ToPeer[] {
  const messages: ToPeer[] = []
  unpackRequests(structuredClone(packRequests(sent)), (message) => messages.push(message))
  return messages
}

test('requests arrive unchanged and in order', () => {
  expect(arrived(requests)).toStrictEqual(requests)
})

test('a packet grows, and the next one begins empty', () => {
  const sent = Array.from({ length: 2_000 }, () => requests[4]!)

  expect(JSON.stringify(arrived(sent))).toBe(JSON.stringify(sent))
  expect(arrived([])).toEqual([])
})

test('mail arrives unchanged and in order', () => {
  const stat = {
    ...{ czxid: makeZxid(1, 1), mzxid: makeZxid(2, 2), pzxid: makeZxid(3, 3) },
    ...{ ctime: 1.7e12, mtime: 1.8e12, version: -1, cversion: 2 },
    ...{ aversion: 3, ephemeralOwner: session, dataLength: 5, numChildren: 6 },
  }
  const single = [
    { type: 'create', path, stat },
    { type: 'set', stat },
    { type: 'set-acl', stat },
    { type: 'delete' },
    { type: 'check' },
  ] as const
  const results: WriteResult[] = [...single, { type: 'transaction', results: single }]
  const items: Delivery[] = [
    { type: 'watch-gap', watch: 1 },
    ...results.map((result, at) => ({ type: 'reply', call: at + 1, zxid, result }) as const),
  ]
  const znodes = [0, 100, 5_000].flatMap((size) =>
    [session, noSession].map((ephemeralOwner) => ({
      data: new Uint8Array(size).fill(7),
      stat: publicStat({ ...stat, ephemeralOwner }),
    })),
  )
  const mail: Mail = {
    at: zxid,
    messages: [
      { type: 'deliver', to: session, items },
      { type: 'part', series: 1, changes: [], isLast: true },
      { type: 'part', series: 2, changes: [{ type: 'deleted', path, zxid }], isLast: true },
      { type: 'reply', number: 3, reply: { value: undefined } },
      { type: 'reply', number: 4, reply: { value: 0 } },
      ...znodes.map((znode) => ({ type: 'znode', number: 5, znode }) as const),
      { type: 'lapsed' },
    ],
  }

  expect(unpackMail(structuredClone(packMail(mail)))).toStrictEqual(mail)
})

test('a large batch is freed after it is sent, unless it shares its buffer', () => {
  const batches = [new Uint8Array(100), new Uint8Array(20_000), new Uint8Array(20_000).subarray(1)]
  const sent = batches.map((data, call): ToPeer => {
    const request = { type: 'batch', path, data, acl: null } as const
    return { type: 'submit', event: { type: 'request-received', session, call, request } }
  })

  freeBatches(sent)

  expect(batches.map(({ length }) => length)).toEqual([100, 0, 19_999])
})
