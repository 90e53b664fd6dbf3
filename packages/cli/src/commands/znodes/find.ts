/** `conclave find`: the paths of znodes by name or value. */
import { defineCommand } from '../../frame/command.ts'
import { jsonLine, onOneLine } from '../../text/printable.ts'
import { znodeJson } from '../../text/znode-text.ts'
import { znodesBelow } from './walk-flags.ts'

export const find = defineCommand({
  name: 'find',
  about: 'Finds znodes by name or value',
  form: '[PATH]',
  flags: {
    name: { value: 'GLOB', about: 'the name of the znode; * is any text, ? any character' },
    text: { value: 'TEXT', about: 'a part of the value' },
  },
  examples: ["find --name 'lock-*'", 'find /app --text localhost', "find / --name '*.json' --json"],
  async run(invocation) {
    const { values, flags, screen, isJson } = invocation
    const { name: glob, text } = flags
    const options = { depth: undefined, withValues: text !== undefined }
    for await (const { path, stat, data } of znodesBelow(invocation, values[0] ?? '/', options)) {
      const name = path.slice(path.lastIndexOf('/') + 1)
      if (glob !== undefined && !matches(name, glob)) continue
      if (text !== undefined && !Buffer.from(data ?? '').includes(text)) continue
      await screen.write(isJson ? jsonLine(znodeJson(path, stat, data)) : `${onOneLine(path)}\n`)
    }
    return undefined
  },
})

/** Matches a name against a glob with `*` and `?`, in O(name × glob) time at worst. */
function matches(name: string, glob: string): boolean {
  const [letters, pattern] = [Array.from(name), Array.from(glob)]
  let [at, patternAt] = [0, 0]
  /** For backtracking: the index of the last `*` in the glob, and the index in the name at which its match ends. */
  let star = -1
  let afterStar = 0
  while (at < letters.length) {
    if (pattern[patternAt] === '*') {
      star = patternAt
      afterStar = at
      patternAt += 1
    } else if (pattern[patternAt] === '?' || pattern[patternAt] === letters[at]) {
      at += 1
      patternAt += 1
    } else if (star >= 0) {
      afterStar += 1
      at = afterStar
      patternAt = star + 1
    } else return false
  }
  return pattern.slice(patternAt).every((one) => one === '*')
}
