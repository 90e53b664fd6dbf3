/** Arbitrary messages. A type that is added to the union does not compile until it is here. */
import type {
  Configuration,
  ForwardedRequest,
  Message,
  Operation,
  PageEnd,
  SessionId,
  WriteRequest,
  Zxid,
} from '@conclave/core/internal'
import { maxPeerId, readLeaseMs } from '@conclave/core/internal'
import * as fc from 'fast-check'
import { samplePage } from './suite.ts'

type Of<T extends Message['type']> = Extract<Message, { type: T }>

/** Makes objects with the prototype of a literal, as decoded messages have it. */
function record<T>(fields: { [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<T> {
  return fc.record(fields, { noNullPrototype: true })
}

const count = fc.oneof(fc.nat(200), fc.maxSafeNat())
const zxid = count as fc.Arbitrary<Zxid>
const session = count as fc.Arbitrary<SessionId>
const epoch = fc.nat(2 ** 21 - 1)
const crc = fc.nat(0xffff_ffff)
const peer = fc.nat(255)
const version = fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 })
const pageEnd: fc.Arbitrary<PageEnd> = record({ last: zxid, crc })
const path = fc.string({ unit: 'grapheme', maxLength: 80 }).map((name) => `/${name}`)
const bytes = fc.uint8Array({ maxLength: 200 })
const data = fc.option(bytes, { nil: null })
const durationMs = fc.double({ min: 0, max: 1e9, noNaN: true }).map((ms) => (ms === 0 ? 0 : ms))

const identity = record({ scheme: fc.string({ maxLength: 10 }), id: fc.string() })
const acl = fc.array(
  fc
    .tuple(fc.integer({ min: 0, max: 31 }), identity)
    .map(([permissions, one]) => ({ permissions, ...one })),
  { maxLength: 4 },
)
const create = record({
  type: fc.constant('create' as const),
  path,
  data,
  mode: fc.oneof(
    fc.constantFrom('persistent' as const, 'ephemeral' as const, 'container' as const),
    fc.record({ ttlMs: fc.nat() }, { noNullPrototype: true }),
  ),
  sequential: fc.boolean(),
  acl: fc.option(acl),
})
const set = record({ type: fc.constant('set' as const), path, data, version })
const deletion = record({ type: fc.constant('delete' as const), path, version })
const check = record({ type: fc.constant('check' as const), path, version })

const operations: {
  readonly [T in Operation['type']]: fc.Arbitrary<Extract<Operation, { type: T }>>
} = { create, set, delete: deletion, check }

const members = fc.array(
  fc
    .tuple(
      record({
        id: fc.integer({ min: 1, max: 255 }),
        role: fc.constantFrom('voter' as const, 'observer' as const),
      }),
      fc.option(record({ host: fc.string({ maxLength: 255 }), port: fc.nat(65_535) })),
      fc.record(
        {
          weight: fc.integer({ min: 1, max: 65_535 }),
          group: fc.integer({ min: 1, max: 255 }),
          clientAddress: record({ host: fc.string({ maxLength: 255 }), port: fc.nat(65_535) }),
        },
        { requiredKeys: [], noNullPrototype: true },
      ),
    )
    .map(([member, address, counts]) =>
      address === null ? { ...member, ...counts } : { ...member, address, ...counts },
    ),
  { maxLength: 20 },
)

const requests: {
  readonly [T in WriteRequest['type']]: fc.Arbitrary<Extract<WriteRequest, { type: T }>>
} = {
  create: fc.tuple(create, fc.boolean()).map(([one, parents]) => ({ ...one, parents })),
  set,
  delete: fc.tuple(deletion, fc.boolean()).map(([one, recursive]) => ({ ...one, recursive })),
  transaction: record({
    type: fc.constant('transaction' as const),
    operations: fc.array(fc.oneof(...Object.values(operations)), { maxLength: 6 }),
  }),
  'set-acl': record({ type: fc.constant('set-acl' as const), path, acl, version }),
  batch: record({
    type: fc.constant('batch' as const),
    path,
    data: fc.uint8Array(),
    acl: fc.option(acl),
  }),
  'close-session': fc.constant({ type: 'close-session' as const }),
  reconfigure: record({
    type: fc.constant('reconfigure' as const),
    members,
    version: fc.integer({ min: -1 }),
  }),
}

const forwarded: fc.Arbitrary<ForwardedRequest> = record({
  session,
  requestId: count,
  hostedSince: zxid,
  identities: fc.array(identity, { maxLength: 3 }),
  request: fc.oneof(...Object.values(requests)),
})

const configuration: fc.Arbitrary<Configuration> = record({
  ensembleId: count,
  version: count,
  members,
})

/** Fills in the type of a message. */
function message<T extends Message['type']>(
  type: T,
  fields: { readonly [K in Exclude<keyof Of<T>, 'type'>]: fc.Arbitrary<Of<T>[K]> },
): fc.Arbitrary<Of<T>> {
  return record({ type: fc.constant(type), ...fields }) as unknown as fc.Arbitrary<Of<T>>
}

const messages: { readonly [T in Message['type']]: fc.Arbitrary<Of<T>> } = {
  notification: message('notification', {
    role: fc.constantFrom('looking', 'leader', 'follower', 'observer'),
    round: count,
    vote: record({ leader: peer, epoch, last: zxid }),
    established: fc.boolean(),
    leadingEpoch: epoch,
    empty: fc.boolean(),
    votes: fc.boolean(),
    asks: fc.boolean(),
    configuration: fc.option(configuration),
  }),
  ping: message('ping', {
    epoch,
    round: count,
    proofsAcknowledged: count,
    proposed: zxid,
    progress: count,
    holders: fc.array(fc.integer({ min: 1, max: maxPeerId }), { maxLength: 10 }),
  }),
  pong: message('pong', {
    lateMs: count,
    epoch,
    round: count,
    proofs: fc.option(
      record({
        number: count,
        sessions: fc.array(fc.tuple(session, durationMs), { maxLength: 30 }),
      }),
      { nil: null },
    ),
    progress: count,
  }),
  'sync-request': message('sync-request', { epoch, sync: count }),
  'sync-reply': message('sync-reply', { epoch, sync: count, upTo: zxid }),
  'lease-request': message('lease-request', { number: count }),
  'unsaved-commits': message('unsaved-commits', {}),
  'lease-grant': message('lease-grant', { number: count, upTo: zxid }),
  'lease-return': message('lease-return', {}),
  'saved-commits': message('saved-commits', {}),
  exiting: message('exiting', {}),
  received: message('received', { upTo: zxid }),
  report: message('report', {
    role: fc.constantFrom('looking', 'leader', 'follower', 'observer'),
    behind: fc.option(count, { nil: null }),
    loopDelayMs: durationMs,
    capacityBytes: count,
    hostname: fc.string(),
    restart: record({ atMs: count, message: fc.string() }),
  }),
  'follower-info': message('follower-info', {
    acceptedEpoch: epoch,
    acceptedLeader: peer,
    counts: fc.boolean(),
    ensembleId: count,
  }),
  'leader-info': message('leader-info', { epoch, configuration }),
  'ack-epoch': message('ack-epoch', {
    epoch,
    currentEpoch: epoch,
    end: pageEnd,
    epochEnds: fc.array(pageEnd, { maxLength: 30 }),
    leases: fc.array(fc.tuple(peer, fc.nat(readLeaseMs)), { maxLength: 10 }),
  }),
  diff: message('diff', { after: pageEnd }),
  trunc: message('trunc', { to: pageEnd }),
  snap: message('snap', { at: pageEnd }),
  'snap-chunk': message('snap-chunk', { number: crc, bytes, last: fc.boolean() }),
  'snap-ack': message('snap-ack', { number: count }),
  'diff-ack': message('diff-ack', { upTo: zxid }),
  'new-leader': message('new-leader', { epoch, end: zxid }),
  'ack-new-leader': message('ack-new-leader', { epoch, upTo: zxid }),
  'up-to-date': message('up-to-date', { committed: zxid }),
  proposal: message('proposal', {
    page: fc
      .tuple(fc.integer({ min: 1, max: 1e6 }), fc.nat(2_000))
      .map(([counter, size]) => samplePage(counter, size)),
  }),
  ack: message('ack', { upTo: zxid }),
  'save-request': message('save-request', { upTo: zxid }),
  'save-reply': message('save-reply', {
    upTo: zxid,
    failure: fc.option(fc.string()),
  }),
  'save-refusal': message('save-refusal', {}),
  'relief-request': message('relief-request', {}),
  'relief-offer': message('relief-offer', {}),
  'leader-ack': message('leader-ack', { upTo: zxid }),
  commit: message('commit', { upTo: zxid, digest: fc.string({ maxLength: 64 }) }),
  requests: message('requests', { requests: fc.array(forwarded, { maxLength: 12 }) }),
  'session-requests': message('session-requests', {
    requests: fc.array(
      record({
        timeoutMs: durationMs,
        password: fc.uint8Array({ minLength: 16, maxLength: 16 }),
      }),
      { maxLength: 6 },
    ),
  }),
  'session-moves': message('session-moves', {
    requests: fc.array(record({ session, replaces: zxid }), { maxLength: 12 }),
  }),
  'lock-table': message('lock-table', {
    ensembleId: count,
    epoch,
    seq: count,
    part: path,
    isLast: fc.boolean(),
  }),
  'lock-request': message('lock-request', {
    session,
    identities: fc.array(identity, { maxLength: 3 }),
    generation: count,
    number: count,
    ops: path,
  }),
  'lock-changes': message('lock-changes', { seq: count, changes: path, wantsAck: fc.boolean() }),
  'lock-ack': message('lock-ack', { seq: count }),
  'lock-answer': message('lock-answer', {
    session,
    after: zxid,
    generation: count,
    answered: count,
    notices: path,
  }),
  goodbye: message('goodbye', { successor: fc.integer({ min: 1, max: 255 }) }),
}

/** Any message of any type. */
export const anyMessage: fc.Arbitrary<Message> = fc.oneof(...Object.values(messages))
