/** The content of a run: pages, each after its length as a u32. */
import type { Page } from '@conclave/core/internal'
import { pageCodec } from '../codec/page-codec.ts'

export function encodeRun(pages: readonly Page[]): Buffer {
  const run = Buffer.allocUnsafe(pages.reduce((sum, { bytes }) => sum + 4 + bytes.length, 0))
  let at = 0
  for (const { bytes } of pages) {
    run.set(bytes, run.writeUInt32BE(bytes.length, at))
    at += 4 + bytes.length
  }
  return run
}

/** Throws at the first page that is corrupt. */
export function* pagesInRun(bytes: Uint8Array): Generator<Page, void> {
  const run = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  for (let at = 0; at < run.length;) {
    const page = pageCodec.parse(run.subarray(at + 4, at + 4 + run.readUInt32BE(at)))
    at += 4 + page.bytes.length
    yield page
  }
}
