import { makeZxid, Replica, type CoordinationError, type Event } from '@conclave/core/internal'
import { CorruptionError, TransferError, type Snapshot } from '@conclave/storage'
import { expect, test } from 'vitest'
import { SnapshotTransfers } from '../../src/peer/driver/snapshot-transfers.ts'

const at = { last: makeZxid(3, 7), crc: 5 }
const bytes = new Uint8Array([1])

/** A snapshot of three chunks. Notes every call, and lets the call in `fails` fail. */
class NotedSnapshot {
  readonly notes: string[] = []
  readonly events: Event[] = []
  fails: string | undefined
  /** The errors that stop the peer. */
  readonly failures: CoordinationError[] = []
  error: Error | undefined
  readonly transfers = new SnapshotTransfers(
    this.#snapshot(),
    (event) => this.events.push(event),
    (error) => this.failures.push(error),
  )

  /** Waits until all transfers have done what they can. */
  async settle(): Promise<void> {
    for (let turn = 0; turn < 50; turn += 1) await Promise.resolve()
  }

  async #do(note: string): Promise<void> {
    this.notes.push(note)
    if (this.fails !== note) return
    throw this.error ?? new Error(`${note} failed`)
  }

  #snapshot(): Snapshot<Replica> {
    const note = (what: string): Promise<void> => this.#do(what)
    let chunks = 0
    return {
      load: async () => null,
      write: () => note('checkpoint'),
      openReader: async () => {
        await note('open')
        return {
          summary: {
            end: at,
            digest: '',
            znodeCount: 1,
            sessionCount: 0,
            configuration: null,
          },
          read: async () => {
            chunks += 1
            await note(`read ${String(chunks)}`)
            return { bytes, last: chunks === 3 }
          },
          close: () => note('close'),
        }
      },
      beginInstall: async () => {
        await note('begin')
        return {
          write: () => note('write'),
          finish: async () => {
            await note('finish')
            return Replica.empty()
          },
          discard: () => note('discard'),
        }
      },
      close: async () => undefined,
    }
  }
}

test('an outgoing transfer reads its chunks in order, and frees the snapshot at the end', async () => {
  const noted = new NotedSnapshot()

  noted.transfers.open(1)
  for (let chunk = 0; chunk < 3; chunk += 1) noted.transfers.read(1)
  await noted.settle()
  noted.transfers.close(1)
  await noted.settle()

  expect(noted.events).toEqual([
    { type: 'snapshot-opened', transfer: 1, at },
    { type: 'snapshot-read', transfer: 1, number: 0, bytes, last: false },
    { type: 'snapshot-read', transfer: 1, number: 1, bytes, last: false },
    { type: 'snapshot-read', transfer: 1, number: 2, bytes, last: true },
  ])
  expect(noted.notes).toEqual(['open', 'read 1', 'read 2', 'read 3', 'close'])
})

test('an incoming transfer answers each chunk, and the last one with the loaded replica', async () => {
  const noted = new NotedSnapshot()

  noted.transfers.write(2, 0, bytes, false)
  noted.transfers.write(2, 1, bytes, true)
  await noted.settle()

  expect(noted.notes).toEqual(['begin', 'write', 'write', 'finish'])
  expect(noted.events).toMatchObject([
    { type: 'snapshot-written', transfer: 2, number: 0 },
    { type: 'snapshot-received', transfer: 2 },
  ])
})

test('a failed transfer is reported once, and its data is discarded', async () => {
  const noted = new NotedSnapshot()
  noted.fails = 'write'
  noted.error = new TransferError('a chunk is too short')

  noted.transfers.write(2, 0, bytes, false)
  noted.transfers.write(2, 1, bytes, false)
  await noted.settle()
  noted.transfers.write(2, 2, bytes, true)
  noted.transfers.read(2)
  await noted.settle()

  expect(noted.events).toEqual([
    { type: 'snapshot-failed', transfer: 2, reason: 'a chunk is too short' },
  ])
  expect(noted.failures).toEqual([])
  expect(noted.notes).toEqual(['begin', 'write', 'discard'])
})

test('an incoming transfer waits until the one before it is deleted', async () => {
  const noted = new NotedSnapshot()

  noted.transfers.write(2, 0, bytes, false)
  noted.transfers.write(2, 1, bytes, false)
  await Promise.resolve()
  noted.transfers.close(2)
  noted.transfers.write(3, 0, bytes, false)
  noted.transfers.close(3)
  noted.transfers.write(4, 0, bytes, false)
  await noted.settle()

  expect(noted.notes).toEqual(['begin', 'write', 'discard', 'begin', 'write'])
  expect(noted.events).toEqual([{ type: 'snapshot-written', transfer: 4, number: 0 }])
})

test.each(['begin', 'write', 'finish'])(
  'a full disk stops the peer that receives a snapshot: %s',
  async (fails) => {
    const noted = new NotedSnapshot()
    noted.fails = fails
    noted.error = new Error('IO error: /data/snapshot/2/000003.log: No space left on device')

    noted.transfers.write(2, 0, bytes, true)
    await noted.settle()

    expect(noted.failures).toMatchObject([
      {
        code: 'STORAGE_FAILED',
        message: expect.stringMatching(
          /received snapshot.*No space left on device.*free space/,
        ) as string,
      },
    ])
  },
)

test('a peer that cannot open more files now tries to receive the snapshot again', async () => {
  const noted = new NotedSnapshot()
  noted.fails = 'begin'
  noted.error = new Error('IO error: /data/snapshot/2/LOCK: Too many open files')

  noted.transfers.write(2, 0, bytes, false)
  await noted.settle()

  expect(noted.failures).toEqual([])
  expect(noted.events).toMatchObject([{ type: 'snapshot-failed', transfer: 2 }])
})

test.each(['open', 'read 2'])(
  'corruption in the snapshot in use ends the transfer, and not the peer: %s',
  async (fails) => {
    const noted = new NotedSnapshot()
    noted.fails = fails
    noted.error = new CorruptionError('it has no format entry')

    noted.transfers.open(1)
    noted.transfers.read(1)
    noted.transfers.read(1)
    await noted.settle()

    expect(noted.failures).toEqual([])
    expect(noted.events.at(-1)).toMatchObject({ type: 'snapshot-failed', transfer: 1 })
  },
)

test('a read error without corruption only ends the transfer', async () => {
  const noted = new NotedSnapshot()
  noted.fails = 'read 1'

  noted.transfers.open(1)
  noted.transfers.read(1)
  await noted.settle()

  expect(noted.failures).toEqual([])
  expect(noted.events.at(-1)).toMatchObject({ type: 'snapshot-failed', transfer: 1 })
})

test('a closed transfer sends no more events', async () => {
  const noted = new NotedSnapshot()

  noted.transfers.open(1)
  noted.transfers.read(1)
  noted.transfers.close(1)
  await noted.settle()
  noted.transfers.close(1)

  expect(noted.events).toEqual([])
})

test('closeAll waits for transfers that are already closing', async () => {
  const noted = new NotedSnapshot()
  noted.transfers.open(1)
  await noted.settle()
  noted.transfers.read(1)
  noted.transfers.close(1)

  await noted.transfers.closeAll()

  expect(noted.notes.at(-1)).toBe('close')
})

test('closeAll resolves even if a snapshot cannot be closed', async () => {
  const noted = new NotedSnapshot()
  noted.fails = 'close'
  noted.transfers.open(1)
  await noted.settle()

  await expect(noted.transfers.closeAll()).resolves.toBeUndefined()
  expect(noted.notes).toEqual(['open', 'close'])
})
