/** The `--version` flag and the output format shared by the write commands. */
import type { Zxid } from 'conclave'
import { jsonLine, onOneLine } from '../../text/printable.ts'
import { zxidText } from '../../text/znode-text.ts'

export const versionFlag = {
  value: 'N',
  about: 'only if the znode has this version; see conclave stat',
} as const

/** Formats the result of a write: the path, and in JSON also the zxid. */
export function written(path: string, zxid: Zxid, isJson: boolean): string {
  return isJson ? jsonLine({ path, zxid: zxidText(zxid) }) : `${onOneLine(path)}\n`
}
