/** `conclave du`: which subtrees have the most data. */
import { wholeNumber } from '../../frame/arguments.ts'
import { defineCommand } from '../../frame/command.ts'
import { jsonLine, tableOf } from '../../text/printable.ts'
import { znodesBelow } from './walk-flags.ts'

interface Sum {
  readonly path: string
  readonly level: number
  bytes: number
  znodes: number
}

export const du = defineCommand({
  name: 'du',
  about: 'Shows the biggest subtrees',
  form: '[PATH]',
  flags: {
    depth: { value: 'N', about: 'show subtrees up to N levels below; default: 1' },
    top: { value: 'N', about: 'show the N biggest; default: 20' },
  },
  details: 'Bytes are those of the values. Subtrees come with the biggest first.',
  examples: ['du', 'du /app --depth 3 --top 5', 'du --json'],
  async run(invocation) {
    const { values, flags, screen, isJson } = invocation
    const depth = wholeNumber(flags.depth, '--depth') ?? 1
    const top = wholeNumber(flags.top, '--top', 1) ?? 20
    const biggest: Sum[] = []
    /** A stack of running totals for the subtrees that contain the current znode, outermost first. */
    const enclosing: Sum[] = []
    const finishSubtrees = (level: number): void => {
      while ((enclosing.at(-1)?.level ?? -1) >= level) keepIfBiggest(biggest, enclosing.pop(), top)
    }
    const options = { depth: undefined, withValues: false }
    for await (const { path, level, stat } of znodesBelow(invocation, values[0] ?? '/', options)) {
      finishSubtrees(level)
      if (level <= depth) enclosing.push({ path, level, bytes: 0, znodes: 0 })
      for (const sum of enclosing) {
        sum.bytes += stat.dataLength
        sum.znodes += 1
      }
    }
    finishSubtrees(0)
    if (isJson) {
      for (const { path, bytes, znodes } of biggest) {
        await screen.write(jsonLine({ path, bytes, znodes }))
      }
      return undefined
    }
    const rows = biggest.map(({ path, bytes, znodes }) => [String(bytes), String(znodes), path])
    await screen.write(tableOf(rows, ['BYTES', 'ZNODES', 'PATH']))
    return undefined
  },
})

/** Keeps a sum if it is one of the `top` biggest. */
function keepIfBiggest(biggest: Sum[], sum: Sum | undefined, top: number): void {
  if (sum === undefined) return
  const place = biggest.findIndex((one) => isBigger(sum, one))
  biggest.splice(place < 0 ? biggest.length : place, 0, sum)
  if (biggest.length > top) biggest.pop()
}

function isBigger(a: Sum, b: Sum): boolean {
  if (a.bytes !== b.bytes) return a.bytes > b.bytes
  return a.znodes === b.znodes ? a.path < b.path : a.znodes > b.znodes
}
