/**
 * Finds the committed log of a round on the disks of the peers. Every log was copied whenever a
 * process of its peer had ended. A page names the page before it by zxid and CRC. So a walk back
 * from the last zxid that all peers have applied finds exactly the committed pages, even if they
 * are in different logs.
 */
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import type { Page, Zxid } from '@conclave/core/internal'
import { pageCodec } from '@conclave/storage'
import { envelopeBytes, readBody, readEnvelope } from '../../../packages/storage/src/wal/record.ts'
import { segmentOf } from '../../../packages/storage/src/wal/segment.ts'
import type { LoggedTxn } from '../../simulated/simulator/src/index.ts'

/**
 * Returns every txn up to `end` from the logs in these directories, or the reason why one is
 * missing.
 */
export async function committedLog(
  directories: readonly string[],
  end: number,
): Promise<readonly LoggedTxn[] | string> {
  const pages = new Map<string, Page>()
  let name: string | undefined
  for (const directory of directories) {
    for (const page of await pagesOf(directory)) {
      pages.set(nameOf(page.last, page.crc), page)
      // Z3: only one page can end at this zxid.
      if (page.last === end) name = nameOf(page.last, page.crc)
    }
  }
  if (name === undefined) return `no log has the page that ends at ${end}`
  const chain: Page[] = []
  for (;;) {
    const page: Page | undefined = pages.get(name)
    if (page === undefined) return `no log has the page that ends at ${name}`
    chain.push(page)
    if (page.previousLast === 0) break
    name = nameOf(page.previousLast, page.previousCrc)
  }
  return chain.reverse().flatMap((page) => {
    return pageCodec.decode(page).map((txn, index) => {
      return { zxid: (page.first + index) as Zxid, txn }
    })
  })
}

function nameOf(last: number, crc: number): string {
  return `${last} ${crc}`
}

/**
 * Returns all pages in the segments of a log, including those that a truncation or a snapshot has
 * removed from the log. The walk decides which of them were committed.
 */
async function pagesOf(directory: string): Promise<readonly Page[]> {
  const names = (await readdir(directory)).filter((name) => segmentOf(name) !== null)
  const segments = await Promise.all(names.map((name) => readFile(join(directory, name))))
  return names.flatMap((name, index) => pagesIn(segments[index] as Buffer, segmentOf(name) ?? 0))
}

/** Returns the pages of a segment up to its first unreadable record. */
function pagesIn(bytes: Buffer, segment: number): readonly Page[] {
  const pages: Page[] = []
  let offset = 0
  while (offset < bytes.length) {
    const envelope = readEnvelope(bytes.subarray(offset), { segment, offset })
    if (envelope === null) break
    offset += envelopeBytes
    const body = bytes.subarray(offset, offset + envelope.length)
    offset += envelope.length
    if (body.length < envelope.length || crc32(body) !== envelope.bodyCrc) break
    const record = readBody(envelope.type, body, pageCodec)
    if (record.type === 'page') pages.push(record.page)
  }
  return pages
}
