/**
 * Reads pages (batches of txns) from the log's segment files, concurrently with appends. Each page is verified against
 * the index: its position, its zxid and CRC, and its predecessor (Z5).
 */
import { join } from 'node:path'
import {
  samePageEnd,
  type Page,
  type PageCodec,
  type PageEnd,
  type Zxid,
} from '@conclave/core/internal'
import { isMissing, type Files } from '../files/files.ts'
import { CorruptionError } from '../snapshot/snapshot.ts'
import type { PageIndex, RecordPosition } from './page-index.ts'
import { envelopeBytes, readEnvelope } from './record.ts'
import { segmentName } from './segment.ts'

export interface PageSource {
  readonly directory: string
  readonly codec: PageCodec
  readonly files: Files
  readonly index: PageIndex
}

/** Maximum size of other records between two pages that are read together. */
const maxGapBytes = 4096

interface WantedPage {
  readonly position: RecordPosition
  readonly end: PageEnd
  readonly before: PageEnd
}

/** See `Log.read`. Rejects with a `CorruptionError` if a page is not as it was written. */
export async function readPages(
  source: PageSource,
  after: Zxid,
  maxBytes: number,
): Promise<readonly Page[]> {
  const pages: Page[] = []
  for (const run of runsOf(choosePages(source.index, after, maxBytes))) {
    try {
      pages.push(...(await readRun(source, run)))
    } catch (error) {
      // A concurrent purge may have deleted the segment. The log then no longer reaches back to `after`.
      if (isMissing(error) && source.index.indexAfter(after) < 0) return []
      if (isMissing(error)) throw new CorruptionError(`a segment is missing: ${String(error)}`)
      throw error
    }
  }
  return pages
}

function choosePages(index: PageIndex, after: Zxid, maxBytes: number): WantedPage[] {
  const wanted: WantedPage[] = []
  const first = index.indexAfter(after)
  if (first < 0) return wanted
  let bytes = 0
  for (let at = first; at < index.size; at += 1) {
    const position = index.positionAt(at)
    bytes += position.length
    if (wanted.length > 0 && bytes > maxBytes) break
    const before = at === 0 ? index.start : index.endAt(at - 1)
    wanted.push({ position, end: index.endAt(at), before })
  }
  return wanted
}

/** Groups the pages that are close together in one segment. */
function runsOf(wanted: readonly WantedPage[]): WantedPage[][] {
  const runs: WantedPage[][] = []
  let previous: RecordPosition | undefined
  for (const page of wanted) {
    const { segment, offset } = page.position
    const isNear = previous?.segment === segment && offset - endOf(previous) <= maxGapBytes
    if (isNear) runs.at(-1)?.push(page)
    else runs.push([page])
    previous = page.position
  }
  return runs
}

function endOf(position: RecordPosition): number {
  return position.offset + envelopeBytes + position.length
}

async function readRun(source: PageSource, run: readonly WantedPage[]): Promise<Page[]> {
  const first = run[0] as WantedPage
  const last = run.at(-1) as WantedPage
  const { segment, offset } = first.position
  const path = join(source.directory, segmentName(segment))
  const bytes = await source.files.readRange(path, offset, endOf(last.position) - offset)
  return run.map((wanted) =>
    readPage(source, bytes.subarray(wanted.position.offset - offset), wanted),
  )
}

function readPage(source: PageSource, bytes: Buffer, wanted: WantedPage): Page {
  const { position, end, before } = wanted
  const where = `segment ${position.segment}, offset ${position.offset} of the log`
  const envelope = readEnvelope(bytes, position)
  if (envelope?.type !== 'page' || envelope.length !== position.length) {
    throw new CorruptionError(`${where}: the page that was written here is missing`)
  }
  // A copy, so that one page does not keep the whole run in memory.
  const body = new Uint8Array(bytes.subarray(envelopeBytes, envelopeBytes + position.length))
  let page: Page
  try {
    page = source.codec.parse(body)
  } catch (error) {
    throw new CorruptionError(`${where}: ${String(error)}`, { cause: error })
  }
  const follows = page.previousLast === before.last && page.previousCrc === before.crc
  if (!samePageEnd(page, end) || !follows) {
    throw new CorruptionError(`${where}: not the page that was written here`)
  }
  return page
}
