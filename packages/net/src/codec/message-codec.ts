/**
 * Messages as tuples: a number for the type, then its fields in a fixed order. The encoder and decoder of each type
 * stand side by side. Pages and snapshot chunks are not here: codec.ts sends them as frames of their own.
 *
 * Input is checked for its shape, and for ranges that are valid in every phase. Whether this peer may
 * send this message now is checked by core/src/zab (Z14).
 */
import {
  maxFailureLength,
  maxHostLength,
  maxPeerId,
  readLeaseMs,
  type LeaseNote,
  type Message,
  type PageEnd,
  type PeerId,
  type Role,
  type SessionId,
} from '@conclave/core/internal'
import {
  readConfiguration,
  readConfigurationOrNull,
  writeConfiguration,
  type Tuple,
} from '@conclave/runtime'
import { maxListLength } from '../limits.ts'
import { ProtocolError } from '../protocol-error.ts'
import {
  readForwardedRequests,
  readIdentities,
  readSessionMove,
  readSessionRequest,
  writeForwardedRequests,
  writeSessionMove,
  writeSessionRequest,
} from './request-codec.ts'
import { wire, wireTuple } from './token-reader.ts'

/** The messages that are sent as tuples. */
export type TupleMessage = Exclude<Message, { type: 'proposal' | 'snap-chunk' }>

interface Shape<M> {
  /** The number of the type in a frame. Never reused, so there are gaps. */
  readonly number: number
  readonly write: (message: M) => unknown[]
  readonly read: (tuple: Tuple) => M
}

const roles: readonly Role[] = ['looking', 'leader', 'follower', 'observer']
const maxDigestLength = 64

const shapes: { readonly [T in TupleMessage['type']]: Shape<Extract<TupleMessage, { type: T }>> } =
  {
    notification: {
      number: 1,
      write: (m) => [
        roles.indexOf(m.role),
        m.round,
        m.vote.leader,
        m.vote.epoch,
        m.vote.last,
        m.established,
        m.leadingEpoch,
        m.empty,
        m.votes,
        m.asks,
        m.configuration === null ? null : writeConfiguration(m.configuration, wire),
      ],
      read: (tuple) => ({
        type: 'notification',
        role: tuple.choice('role', roles),
        round: tuple.count('round'),
        vote: {
          leader: tuple.peer('vote'),
          epoch: tuple.epoch('epoch of vote'),
          last: tuple.zxid('last of vote'),
        },
        established: tuple.boolean('established'),
        leadingEpoch: tuple.epoch('leadingEpoch'),
        empty: tuple.boolean('empty'),
        votes: tuple.boolean('votes'),
        asks: tuple.boolean('asks'),
        configuration: readConfigurationOrNull(tuple.tupleOrNull('configuration')),
      }),
    },
    ping: {
      number: 2,
      write: (m) => [
        m.epoch,
        m.round,
        m.proofsAcknowledged,
        m.proposed,
        m.progress,
        ...(m.holders === undefined ? [] : [m.holders]),
      ],
      read: (tuple) => ({
        type: 'ping',
        epoch: tuple.epoch('epoch'),
        round: tuple.count('round'),
        proofsAcknowledged: tuple.count('proofsAcknowledged'),
        proposed: tuple.zxid('proposed'),
        progress: tuple.count('progress'),
        ...(tuple.more && { holders: readHolders(tuple.list('holders', maxPeerId)) }),
      }),
    },
    pong: {
      number: 3,
      write: (m) => [
        m.epoch,
        m.round,
        m.proofs === null
          ? null
          : [m.proofs.number, bounded('proofs', m.proofs.sessions).flatMap((proof) => [...proof])],
        m.progress,
        ...(m.lateMs === undefined ? [] : [m.lateMs]),
      ],
      read: (tuple) => ({
        type: 'pong',
        epoch: tuple.epoch('epoch'),
        round: tuple.count('round'),
        proofs: readSessionHeartbeats(tuple.tupleOrNull('proofs')),
        progress: tuple.count('progress'),
        ...(tuple.more && { lateMs: tuple.count('lateMs') }),
      }),
    },
    'sync-request': {
      number: 4,
      write: (m) => [m.epoch, m.sync],
      read: (tuple) => ({
        type: 'sync-request',
        epoch: tuple.epoch('epoch'),
        sync: tuple.count('sync'),
      }),
    },
    'sync-reply': {
      number: 5,
      write: (m) => [m.epoch, m.sync, m.upTo],
      read: (tuple) => ({
        type: 'sync-reply',
        epoch: tuple.epoch('epoch'),
        sync: tuple.count('sync'),
        upTo: tuple.zxid('upTo'),
      }),
    },
    'lease-request': {
      number: 7,
      write: (m) => [m.number],
      read: (tuple) => ({ type: 'lease-request', number: tuple.count('number') }),
    },
    'lease-grant': {
      number: 8,
      write: (m) => [m.number, m.upTo],
      read: (tuple) => ({
        type: 'lease-grant',
        number: tuple.count('number'),
        upTo: tuple.zxid('upTo'),
      }),
    },
    'lease-return': { number: 9, write: () => [], read: () => ({ type: 'lease-return' }) },
    exiting: { number: 10, write: () => [], read: () => ({ type: 'exiting' }) },
    report: {
      number: 6,
      write: (m) => [roles.indexOf(m.role), m.behind, m.loopDelayMs, ...optionalReportFields(m)],
      read: (tuple) => ({
        type: 'report',
        role: tuple.choice('role', roles),
        behind: tuple.countOrNull('behind'),
        loopDelayMs: tuple.durationMs('loopDelayMs'),
        ...readOptionalReportFields(tuple),
      }),
    },
    'follower-info': {
      number: 16,
      write: (m) => [m.acceptedEpoch, m.acceptedLeader, m.counts, m.ensembleId],
      read: (tuple) => ({
        type: 'follower-info',
        acceptedEpoch: tuple.epoch('acceptedEpoch'),
        acceptedLeader: tuple.peer('acceptedLeader'),
        counts: tuple.boolean('counts'),
        ensembleId: tuple.count('ensembleId'),
      }),
    },
    'leader-info': {
      number: 17,
      write: (m) => [m.epoch, writeConfiguration(m.configuration, wire)],
      read: (tuple) => ({
        type: 'leader-info',
        epoch: tuple.epoch('epoch'),
        configuration: readConfiguration(tuple.tuple('configuration')),
      }),
    },
    'ack-epoch': {
      number: 18,
      write: (m) => [
        m.epoch,
        m.currentEpoch,
        m.end.last,
        m.end.crc,
        bounded('epochEnds', m.epochEnds).flatMap((end) => [end.last, end.crc]),
        ...(m.leases === undefined ? [] : [m.leases.flat()]),
      ],
      read: (tuple) => ({
        type: 'ack-epoch',
        epoch: tuple.epoch('epoch'),
        currentEpoch: tuple.epoch('currentEpoch'),
        end: tuple.pageEnd('end'),
        epochEnds: readPageEnds(tuple.list('epochEnds', 2 * maxListLength)),
        ...(tuple.more && { leases: readLeaseNotes(tuple.list('leases', 2 * (maxPeerId + 1))) }),
      }),
    },
    diff: {
      number: 19,
      write: (m) => [m.after.last, m.after.crc],
      read: (tuple) => ({ type: 'diff', after: tuple.pageEnd('after') }),
    },
    trunc: {
      number: 20,
      write: (m) => [m.to.last, m.to.crc],
      read: (tuple) => ({ type: 'trunc', to: tuple.pageEnd('to') }),
    },
    snap: {
      number: 21,
      write: (m) => [m.at.last, m.at.crc],
      read: (tuple) => ({ type: 'snap', at: tuple.pageEnd('at') }),
    },
    'snap-ack': {
      number: 22,
      write: (m) => [m.number],
      read: (tuple) => ({ type: 'snap-ack', number: tuple.count('number') }),
    },
    'diff-ack': {
      number: 31,
      write: (m) => [m.upTo],
      read: (tuple) => ({ type: 'diff-ack', upTo: tuple.zxid('upTo') }),
    },
    'new-leader': {
      number: 23,
      write: (m) => [m.epoch, m.end],
      read: (tuple) => ({
        type: 'new-leader',
        epoch: tuple.epoch('epoch'),
        end: tuple.zxid('end'),
      }),
    },
    'ack-new-leader': {
      number: 24,
      write: (m) => [m.epoch, m.upTo],
      read: (tuple) => ({
        type: 'ack-new-leader',
        epoch: tuple.epoch('epoch'),
        upTo: tuple.zxid('upTo'),
      }),
    },
    'up-to-date': {
      number: 25,
      write: (m) => [m.committed],
      read: (tuple) => ({ type: 'up-to-date', committed: tuple.zxid('committed') }),
    },
    ack: {
      number: 26,
      write: (m) => [m.upTo],
      read: (tuple) => ({ type: 'ack', upTo: tuple.zxid('upTo') }),
    },
    received: {
      number: 47,
      write: (m) => [m.upTo],
      read: (tuple) => ({ type: 'received', upTo: tuple.zxid('upTo') }),
    },
    commit: {
      number: 27,
      write: (m) => [m.upTo, m.digest],
      read: (tuple) => ({
        type: 'commit',
        upTo: tuple.zxid('upTo'),
        digest: tuple.string('digest', maxDigestLength),
      }),
    },
    'save-request': {
      number: 34,
      // The last field of this message and the next is unused. It is written because a peer of 0.13.0 requires it.
      write: (m) => [m.upTo, false],
      read: (tuple) => {
        const upTo = tuple.zxid('upTo')
        if (tuple.more) tuple.boolean('isExiting')
        return { type: 'save-request', upTo }
      },
    },
    'save-reply': {
      number: 35,
      write: (m) => [m.upTo, m.failure, true],
      read: (tuple) => {
        const upTo = tuple.zxid('upTo')
        const failure = tuple.stringOrNull('failure', maxFailureLength)
        if (tuple.more) tuple.boolean('mayExit')
        return { type: 'save-reply', upTo, failure }
      },
    },
    'relief-request': { number: 36, write: () => [], read: () => ({ type: 'relief-request' }) },
    'relief-offer': { number: 37, write: () => [], read: () => ({ type: 'relief-offer' }) },
    'save-refusal': { number: 38, write: () => [], read: () => ({ type: 'save-refusal' }) },
    'leader-ack': {
      number: 33,
      write: (m) => [m.upTo],
      read: (tuple) => ({ type: 'leader-ack', upTo: tuple.zxid('upTo') }),
    },
    requests: {
      number: 28,
      write: (m) => writeForwardedRequests(m.requests),
      read: (tuple) => ({ type: 'requests', requests: readForwardedRequests(tuple) }),
    },
    'session-requests': {
      number: 29,
      write: (m) => [m.requests.map(writeSessionRequest)],
      read: (tuple) => ({
        type: 'session-requests',
        requests: tuple.list('requests').map(readSessionRequest),
      }),
    },
    'session-moves': {
      number: 32,
      write: (m) => [m.requests.map(writeSessionMove)],
      read: (tuple) => ({
        type: 'session-moves',
        requests: tuple.list('requests').map(readSessionMove),
      }),
    },
    'unsaved-commits': { number: 48, write: () => [], read: () => ({ type: 'unsaved-commits' }) },
    'saved-commits': { number: 49, write: () => [], read: () => ({ type: 'saved-commits' }) },
    'lock-table': {
      number: 50,
      write: (m) => [m.ensembleId, m.epoch, m.seq, m.part, m.isLast],
      read: (tuple) => ({
        type: 'lock-table',
        ensembleId: tuple.count('ensembleId'),
        epoch: tuple.epoch('epoch'),
        seq: tuple.count('seq'),
        part: tuple.string('part'),
        isLast: tuple.boolean('isLast'),
      }),
    },
    'lock-request': {
      number: 51,
      write: (m) => {
        const identities = m.identities.map(({ scheme, id }) => [scheme, id])
        return [m.session, identities, m.generation, m.number, m.ops]
      },
      read: (tuple) => ({
        type: 'lock-request',
        session: tuple.count('session') as SessionId,
        identities: readIdentities(tuple.list('identities')),
        generation: tuple.count('generation'),
        number: tuple.count('number'),
        ops: tuple.string('ops'),
      }),
    },
    'lock-changes': {
      number: 52,
      write: (m) => [m.seq, m.changes, m.wantsAck],
      read: (tuple) => ({
        type: 'lock-changes',
        seq: tuple.count('seq'),
        changes: tuple.string('changes'),
        wantsAck: tuple.boolean('wantsAck'),
      }),
    },
    'lock-ack': {
      number: 53,
      write: (m) => [m.seq],
      read: (tuple) => ({ type: 'lock-ack', seq: tuple.count('seq') }),
    },
    'lock-answer': {
      number: 54,
      write: (m) => [m.session, m.after, m.generation, m.answered, m.notices],
      read: (tuple) => ({
        type: 'lock-answer',
        session: tuple.count('session') as SessionId,
        after: tuple.zxid('after'),
        generation: tuple.count('generation'),
        answered: tuple.count('answered'),
        notices: tuple.string('notices'),
      }),
    },
    goodbye: {
      number: 30,
      write: ({ successor }) => (successor === undefined ? [] : [successor]),
      read: (tuple) => ({
        type: 'goodbye',
        ...(tuple.more ? { successor: tuple.integer('successor', 1, maxPeerId) } : {}),
      }),
    },
  }

const typesByNumber = new Map(
  Object.entries(shapes).map(([type, shape]) => [shape.number, type as TupleMessage['type']]),
)

/** Returns the message as a tuple. Throws `ProtocolError` if it exceeds a limit of the receiver. */
export function writeMessage(message: TupleMessage): unknown[] {
  // Each shape accepts the messages of its own type, but the index type of the table cannot express that.
  const shape = shapes[message.type] as Shape<TupleMessage>
  return [shape.number, ...shape.write(message)]
}

/** Reads the message in an untrusted tuple. Throws `ProtocolError` if it is invalid. */
export function readMessage(value: unknown): TupleMessage {
  const number: unknown = Array.isArray(value) ? value[0] : undefined
  const type = typeof number === 'number' ? typesByNumber.get(number) : undefined
  if (type === undefined) {
    throw new ProtocolError(
      'MESSAGE_MALFORMED',
      `unknown message type ${typeof number === 'number' ? String(number) : typeof number}; ` +
        'run the same version on all peers',
    )
  }
  const tuple = wireTuple(value, type)
  tuple.count('type')
  const message = shapes[type].read(tuple)
  tuple.end()
  return message
}

type OptionalReportFields = Pick<
  Message & { readonly type: 'report' },
  'capacityBytes' | 'hostname' | 'restart'
>

/** Omits the trailing fields that have no value. */
function optionalReportFields({
  capacityBytes,
  hostname,
  restart,
}: OptionalReportFields): unknown[] {
  const first = [capacityBytes ?? null, hostname?.slice(0, maxHostLength) ?? null]
  if (restart !== undefined)
    return [...first, restart.atMs, restart.message.slice(0, maxFailureLength)]
  if (hostname !== undefined) return first
  return capacityBytes === undefined ? [] : [capacityBytes]
}

function readOptionalReportFields(tuple: Tuple): OptionalReportFields {
  const capacityBytes = tuple.more ? tuple.countOrNull('capacityBytes') : null
  const hostname = tuple.more ? tuple.stringOrNull('hostname', maxHostLength) : null
  return {
    ...(capacityBytes !== null && { capacityBytes }),
    ...(hostname !== null && { hostname }),
    ...(tuple.more && {
      restart: { atMs: tuple.count('atMs'), message: tuple.string('message', maxFailureLength) },
    }),
  }
}

function bounded<T>(what: string, list: readonly T[]): readonly T[] {
  if (list.length <= maxListLength) return list
  throw new ProtocolError(
    'MESSAGE_TOO_LONG',
    `${String(list.length)} ${what} exceed the limit of ${String(maxListLength)}`,
  )
}

function readSessionHeartbeats(tuple: Tuple | null) {
  if (tuple === null) return null
  const number = tuple.count('number')
  const flat = tuple.tuple('sessions')
  tuple.end()
  const sessions: [SessionId, number][] = []
  while (flat.more) sessions.push([flat.count('session') as SessionId, flat.durationMs('age')])
  return { number, sessions }
}

function readHolders(list: readonly unknown[]): PeerId[] {
  const flat = wireTuple(list, 'holders')
  const holders: PeerId[] = []
  while (flat.more) holders.push(flat.integer('holder', 1, maxPeerId))
  return holders
}

function readLeaseNotes(list: readonly unknown[]): LeaseNote[] {
  const flat = wireTuple(list, 'leases')
  const notes: LeaseNote[] = []
  while (flat.more) notes.push([flat.peer('holder'), flat.integer('leftMs', 0, readLeaseMs + 1)])
  return notes
}

function readPageEnds(list: readonly unknown[]): PageEnd[] {
  const flat = wireTuple(list, 'epochEnds')
  const ends: PageEnd[] = []
  while (flat.more) ends.push(flat.pageEnd('end'))
  return ends
}
