/** Logs that neither a crash nor a bad disk can leave, but a bug of ours or a mistake of a user. */
import { crc32 } from 'node:zlib'
import type { Page } from '@conclave/core/internal'
import { describe, expect, test } from 'vitest'
import { CorruptionError } from '../../src/snapshot/snapshot.ts'
import { History } from '../suite/history.ts'
import { emptyLogState, type LogState } from '../../src/wal/log-state.ts'
import {
  chainStart,
  envelopeBytes,
  packBody,
  writeEnvelope,
  type SegmentRecord,
} from '../../src/wal/record.ts'
import { headerOf, segmentName } from '../../src/wal/segment.ts'
import { SegmentWriter } from '../../src/wal/segment-writer.ts'
import { MemoryFiles } from '../memory-files.ts'
import { directory, openLog } from './open-log.ts'

describe('valid records that do not fit together', () => {
  const none = emptyLogState

  /** Writes a log that our own code would never write. */
  async function forged(
    ...segments: readonly { state: LogState; records: readonly SegmentRecord[] }[]
  ): Promise<MemoryFiles> {
    const files = new MemoryFiles()
    const [first, ...rest] = segments
    if (first === undefined) return files
    const options = { directory, peerId: 1, files, segmentBytes: 0 }
    const writer = await SegmentWriter.begin(options, first.state, [])
    for (const record of first.records) await writer.write([[record]])
    for (const { state, records } of rest) {
      await writer.rotate(state)
      for (const record of records) await writer.write([[record]])
    }
    return files
  }

  const history = new History(1)
  const [first, second, third] = history.pages(3) as [Page, Page, Page]
  const fork = new History(1, { last: first.last, crc: first.crc ^ 1 }).page()
  const accepted = { type: 'accepted-epoch', epoch: 3, leader: 1 } as const

  const wrong: [what: string, records: SegmentRecord[]][] = [
    ['Z5: a gap between pages', [pageOf(first), pageOf(third)]],
    ['Z5: a page of another history', [pageOf(first), pageOf(fork)]],
    ['Z5: a page twice', [pageOf(first), pageOf(first)]],
    ['Z2: acceptedEpoch decreases', [accepted, { ...accepted, epoch: 2 }]],
    ['Z2: an epoch that was never accepted', [{ type: 'current-epoch', epoch: 1 }]],
    ['a truncate to where no page ends', [pageOf(first), { type: 'truncate', to: fork }]],
    ['a truncate in the middle of a page', [pageOf(first), truncateTo(first.last, 7)]],
    ['a second header', [{ type: 'segment', header: headerOf(none, 1) }]],
  ]

  function pageOf(page: Page): SegmentRecord {
    return { type: 'page', page }
  }

  function truncateTo(last: Page['last'], crc: number): SegmentRecord {
    return { type: 'truncate', to: { last, crc } }
  }

  test.each(wrong)('%s is corruption', async (_, records) => {
    const files = await forged({ state: none, records })
    await expect(openLog(files)).rejects.toThrow(CorruptionError)
  })

  test('a segment that restates another state than those before it have is corruption', async () => {
    const tail = { last: second.last, crc: second.crc }
    const records = [pageOf(first), pageOf(second)]
    const good = await forged({ state: none, records }, { state: { ...none, tail }, records: [] })
    expect((await openLog(good)).log.recovered.pageEnds).toHaveLength(2)

    for (const state of [none, { ...none, tail, acceptedEpoch: 1 }]) {
      const bad = await forged({ state: none, records }, { state, records: [] })
      await expect(openLog(bad)).rejects.toThrow(/restates/)
    }
  })

  test('a record of another log, at its old offset, is corruption', async () => {
    // Promises do not name the record before them. Only the chain does.
    const path = `${directory}/${segmentName(1)}`
    const logs = [1, 2].map(async (leader) => {
      const records = [3, 4].map((epoch) => ({ ...accepted, epoch, leader }))
      return (await forged({ state: none, records })).content(path)
    })
    const [one, other] = (await Promise.all(logs)) as [Buffer, Buffer]
    const shorter = await forged({ state: none, records: [accepted] })
    const end = shorter.content(path).length
    expect(other.length).toBe(one.length)

    const mixed = new MemoryFiles()
    mixed.put(path, Buffer.concat([one.subarray(0, end), other.subarray(end)]))

    await expect(openLog(mixed)).rejects.toThrow(/does not belong to the one before/)
  })

  test('a log of a later format is rejected, and is no corruption', async () => {
    const files = new MemoryFiles()
    const options = { directory, peerId: 1, files, segmentBytes: 0 }
    const writer = await SegmentWriter.begin(options, none, [])
    await writer.close()
    const later = { ...headerOf(none, 1), formatVersion: 2 }
    const body = packBody({ type: 'segment', header: later })
    const bytes = Buffer.alloc(envelopeBytes)
    const at = { segment: 1, offset: 0 }
    const envelope = { type: 'segment', endsAppend: true, syncedTo: at, chain: chainStart } as const
    writeEnvelope(bytes, { ...envelope, length: body.length, bodyCrc: crc32(body) }, at)
    files.put(`${directory}/${segmentName(1)}`, Buffer.concat([bytes, body]))

    const error: unknown = await openLog(files).catch((reason: unknown) => reason)
    expect(error).toMatchObject({ code: 'DIR_FORMAT' })
  })
})
