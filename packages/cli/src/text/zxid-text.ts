/** Zxids as text: `3:17`, the epoch and the counter. They are strings in JSON, too: `jq` would round numbers. */
import type { Zxid } from 'conclave'
import { UsageError } from '../configuration/usage-error.ts'

const counterSpan = 2 ** 32

/** Formats a zxid as `formatZxid` of the package does, which would load all of it. */
export function zxidText(zxid: Zxid): string {
  return `${String(Math.floor(zxid / counterSpan))}:${String(zxid % counterSpan)}`
}

/** Parses `3:17`, or ZooKeeper's `0x300000011`. Throws a `UsageError`. */
export function parseZxid(text: string, flag: string): Zxid {
  const [, epoch, counter, whole] = /^(?:(\d+):(\d+)|(0x[\da-f]+))$/i.exec(text) ?? []
  const zxid = whole === undefined ? Number(epoch) * counterSpan + Number(counter) : Number(whole)
  if (!Number.isSafeInteger(zxid) || Number(counter ?? 0) >= counterSpan) {
    throw new UsageError(`${flag} is ${text}: expected a zxid, like 3:17 or 0x300000011`)
  }
  return zxid as Zxid
}
