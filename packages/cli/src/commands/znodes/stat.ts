/** `conclave stat`: the metadata of a znode. */
import type { Stat } from 'conclave'
import { defineCommand } from '../../frame/command.ts'
import { jsonLine, tableOf } from '../../text/printable.ts'
import { znodeJson, zxidText } from '../../text/znode-text.ts'
import { pathFrom } from './walk-flags.ts'

export const stat = defineCommand({
  name: 'stat',
  about: 'Shows when a znode was changed, and how large it is',
  form: 'PATH',
  examples: ['stat /app', 'stat /app --json'],
  async run({ values: [given = ''], ensemble, screen, limits, isJson }) {
    const path = pathFrom(given)
    const reader = await ensemble.reader()
    // If the znode is missing, `get` throws the standard error.
    const found = (await reader.exists(path, limits)) ?? (await reader.get(path, limits)).stat
    await screen.write(isJson ? jsonLine(znodeJson(path, found)) : tableOf(rowsOf(found)))
    return undefined
  },
})

function rowsOf(found: Stat): readonly (readonly string[])[] {
  const { ctime, mtime, czxid, mzxid, pzxid, ephemeralOwner } = found
  return [
    ['size', `${String(found.dataLength)} bytes`],
    ['version', String(found.version)],
    ['created', `${new Date(ctime).toISOString()}, zxid ${zxidText(czxid)}`],
    ['set', `${new Date(mtime).toISOString()}, zxid ${zxidText(mzxid)}`],
    ['children', `${String(found.numChildren)}, zxid ${zxidText(pzxid)}`],
    ...(ephemeralOwner === undefined ? [] : [['ephemeral', `of session ${ephemeralOwner}`]]),
  ]
}
