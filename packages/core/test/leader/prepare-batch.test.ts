/** Batches of tables and counters at the leader. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { asciiText } from '../../src/batch/ascii.ts'
import type { CounterBatch } from '../../src/batch/counter-batch.ts'
import { noTakeHistory } from '../../src/batch/take.ts'
import {
  Add,
  entryPath,
  FieldWriter,
  Increment,
  Put,
  removeEntry,
  Take,
  unlimitedMemory,
  writeCounterBatch,
  writeTableBatch,
  type BatchRequest,
  type Command,
} from '../../src/internal.ts'
import { LoneLeader, wordOf } from './lone-leader.ts'
import { bytes, check, create, set, transaction } from './requests.ts'

const receipt = '/t/writers/w'
const adds = { storedKey: '', capacity: { maxKeys: 3, maxBytes: 1_000 }, bytes: 0 }
const entry = { payload: Uint8Array.of(7), expiresMs: Infinity }
const [put, add] = [new Put(adds, entry), new Add(adds, entry)]
const increment = new Increment(adds, 2, undefined, () => new Error('no number'))
const take = new Take(adds, { key: '', cost: 1, rate: { limit: 1, perMs: 100 } }, 5, noTakeHistory)

function batchOf(path: string, write: (writer: FieldWriter) => void): BatchRequest {
  const writer = new FieldWriter()
  write(writer)
  return { type: 'batch', path, data: writer.take(), acl: null }
}

function table(version: number, named: [string, Command<unknown>][], hasQueued = false) {
  const commands = named.map(([name, command]) => ({ name, command }))
  const batch = { receiptVersion: version, hasQueued, commands }
  return batchOf(receipt, (writer) => writeTableBatch(writer, batch))
}

function counter(after: number, more: Partial<CounterBatch> = {}): BatchRequest {
  const sums = { sum: 5, lowest: 5, highest: 5 }
  const batch = { writerId: 'w', after, number: after + 1, hasQueued: false, ...sums, ...more }
  return batchOf('/c', (writer) => writeCounterBatch(writer, batch))
}

function withTable() {
  const leader = new LoneLeader()
  const session = leader.session()
  const paths = ['/t', '/t/keys', '/t/turns', '/t/writers', receipt]
  leader.write(session, ...paths.map((path) => create(path, { data: null })))
  leader.write(session, create('/c', { data: bytes('-9') }))
  leader.write(session, create('/c/writers', { data: bytes('old 3\nw 1') }))
  const textAt = (path: string): string => asciiText(leader.replica.tree.get(path)!.data!)
  const outcomes = (...batches: BatchRequest[]): string[] =>
    leader.write(session, ...batches).map((txn) => wordOf(txn).split(' ')[0]!)
  return { leader, session, textAt, outcomes }
}

describe('a batch of a table', () => {
  test('sees the batches before it that are not applied yet, and leaves its results in the receipt', () => {
    const { outcomes, textAt } = withTable()
    const first = table(0, [
      ['a', put],
      ['b', take],
    ])
    const second = table(1, [
      ['a', increment],
      ['a', add],
      ['b', take],
      ['c', removeEntry],
      ['a', increment],
    ])

    expect(outcomes(first, second)).toEqual(['transaction', 'transaction'])
    expect(textAt(receipt)).toMatch(/^2 27 1 2 \d+:1101 9,0,0,100,106,0,11$/)
  })

  test('does not see the writes of a refused transaction', () => {
    const { leader, session, outcomes, textAt } = withTable()
    leader.send(session, table(0, [['a', put]]))
    leader.send(session, transaction(set(entryPath('/t/keys', 'a')), check('/missing')))

    expect(outcomes(table(1, [['a', increment]]))).toEqual([
      'transaction',
      'NO_NODE',
      'transaction',
    ])
    expect(textAt(receipt)).toMatch(/ 9$/)
  })

  test('T1: is refused once its receipt has another version', () => {
    const { outcomes } = withTable()
    const batch = table(0, [['a', increment]])

    expect(outcomes(batch, batch)).toEqual(['transaction', 'BAD_VERSION'])
  })

  test('is declined as a whole if the receipts of all writers leave no room, or a command fails', () => {
    const { leader, session, outcomes } = withTable()
    leader.write(session, create('/t/writers/other', { data: bytes('2 20 0 1 -') }))
    const tooMany = table(0, [
      ['a', put],
      ['b', put],
    ])
    const noNumber = table(0, [
      ['a', take],
      ['a', increment],
    ])

    expect(outcomes(tooMany, noNumber)).toEqual(['UNIMPLEMENTED', 'UNIMPLEMENTED'])
    expect(outcomes(table(0, [['a', put]]))).toEqual(['transaction'])
  })

  test('is declined while memory is short', () => {
    const { leader, outcomes } = withTable()
    leader.processor.tick(0, 1_000, { ...unlimitedMemory, evictingBytes: 1 })

    expect(outcomes(table(0, [['a', put]]))).toEqual(['UNIMPLEMENTED'])
  })

  test.each([
    ['read', 30],
    ['write', 29],
  ])('T2: is refused if its session may not %s an entry', (_, permissions) => {
    const { leader, session, outcomes } = withTable()
    const acl = [{ permissions, scheme: 'world', id: 'anyone' }]
    outcomes(table(0, [['a', put]]))
    leader.write(session, { type: 'set-acl', path: entryPath('/t/keys', 'a'), acl, version: -1 })

    expect(outcomes(table(1, [['a', increment]]))).toEqual(['NO_AUTH'])
  })

  test('T2: its refusal tells nothing about an entry that its session may not read', () => {
    const { leader, session, outcomes } = withTable()
    const acl = [{ permissions: 30, scheme: 'world', id: 'anyone' }]
    outcomes(table(0, [['a', take]]))
    leader.write(session, { type: 'set-acl', path: entryPath('/t/keys', 'a'), acl, version: -1 })

    expect(outcomes(table(1, [['a', increment]]))).toEqual(['NO_AUTH'])
  })

  test('creates its entries and buckets with its ACL', () => {
    const { leader, session } = withTable()
    const acl = [{ permissions: 31, scheme: 'ip', id: '10.0.0.1' }]
    leader.identities.set(session, [{ scheme: 'ip', id: '10.0.0.1' }])
    const [txn] = leader.write(session, { ...table(0, [['a', put]]), acl })

    expect(txn).toMatchObject({ txns: [{ acl }, { acl }, { path: receipt }] })
  })
})

describe('a batch of a counter', () => {
  test('T1: counts once, and records what it has found in the line of its writer', () => {
    const { outcomes, textAt } = withTable()

    expect(outcomes(counter(1), counter(1), counter(2))).toEqual([
      'transaction',
      'BAD_VERSION',
      'transaction',
    ])
    expect([textAt('/c'), textAt('/c/writers')]).toEqual(['1', 'old 3\nw_n4 3'])
  })

  test('is declined if a sum on the way is not exact', () => {
    const { outcomes } = withTable()

    expect(outcomes(counter(1, { lowest: Number.MIN_SAFE_INTEGER }))).toEqual(['UNIMPLEMENTED'])
  })
})

test('a batch is refused while there are tickets, unless its writer has waited for them', () => {
  const { leader, session, outcomes } = withTable()
  leader.write(session, create('/t/turns/turn-x'), create('/c/writers/turn-x'))

  expect(outcomes(table(0, [['a', put]]), counter(1))).toEqual(['NOT_EMPTY', 'NOT_EMPTY'])
  expect(outcomes(table(0, [['a', put]], true), counter(1, { hasQueued: true }))).toEqual([
    'transaction',
    'transaction',
  ])
})

test('a name that leaves its bucket, and too many commands, are malformed', () => {
  const { outcomes } = withTable()
  const many = Array.from({ length: 513 }, (): [string, Put] => ['a', put])
  const batches = [table(0, [['a/b', put]]), table(0, [['..', put]]), table(0, many)]

  expect(outcomes(...batches)).toEqual(batches.map(() => 'BAD_ARGUMENT'))
})

test('T2: a damaged batch is refused, or writes only to its own table or counter', async () => {
  const all = table(0, [
    ['a', put],
    ['a', increment],
    ['b', take],
    ['c', add],
    ['c', removeEntry],
  ])
  const damages = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 })
  const paths = fc.constantFrom(
    undefined,
    undefined,
    undefined,
    '',
    '/',
    '/t',
    'x',
    '/zookeeper/config',
  )
  const seen = new Set<string>()
  await fc.assert(
    fc.property(
      fc.constantFrom(all, counter(1)),
      damages,
      fc.nat(400),
      paths,
      (whole, flips, length, path) => {
        const { leader, session } = withTable()
        const data = whole.data.slice(0, length)
        for (const [at, byte] of flips) data[at % data.length] = byte
        const [txn] = leader.write(session, { ...whole, data, path: path ?? whole.path })
        seen.add(wordOf(txn!).split(' ')[0]!)
        const steps = txn?.type === 'transaction' ? txn.txns : []

        expect(steps.filter((step) => !step.path.startsWith(whole.path.slice(0, 2)))).toEqual([])
      },
    ),
    { seed: 1, numRuns: 600 },
  )
  expect([...seen]).toEqual(expect.arrayContaining(['transaction', 'BAD_ARGUMENT', 'BAD_VERSION']))
})
