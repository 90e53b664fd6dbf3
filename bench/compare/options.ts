/** Reads the command line: `npm run bench -- compare [lines] [options]`. */
import { parseArgs } from 'node:util'
import { backlogLines } from './backlog/compare-backlogs.ts'
import { fanOutLines } from './fan-out/compare-fan-outs.ts'
import { groupLines } from './groups/compare-groups.ts'
import { groups, type LineOptions } from './lines/all-lines.ts'
import { memoryLines } from './memory/compare-memory.ts'
import { queueLines } from './queue/queue-lines.ts'
import { recipeLines } from './recipes/recipe-lines.ts'
import { scaleLines } from './scale/compare-scale.ts'
import { stepLines } from './steps/compare-steps.ts'
import { tunnelLines } from './tunnel/compare-tunnel.ts'

export interface CompareOptions extends LineOptions {
  /** The lines to measure. With `from`, there may be none. */
  readonly names: readonly string[]
  /** The systems that are not started. */
  readonly without: readonly string[]
  /** Whether the last release is measured, too. */
  readonly released: boolean
  /** The number of processes with callers. Two replicas of Conclave run on PostgreSQL, and three are listed members. */
  readonly replicas: 2 | 3
  /** Whether round trips and durable writes take as long as between three zones. */
  readonly zones: boolean
  /** For how long each system makes a kind of call before that is measured. */
  readonly warmUpSeconds: number
  /** The folder for the results. */
  readonly out: string
  /** A file with earlier results, which stay unless they are measured again. */
  readonly from: string | undefined
  /** Whether the chart and the table in docs/ are replaced. */
  readonly docs: boolean
}

const ofRecipes = recipeLines.map(({ name }) => name)
const lines = [
  ...ofRecipes.map((name) => ({ name, isSlow: false })),
  ...memoryLines.map(({ name }) => ({ name, isSlow: name !== 'memory' })),
  ...[
    ...backlogLines,
    ...queueLines,
    ...groupLines,
    ...stepLines,
    ...fanOutLines,
    ...tunnelLines,
    ...scaleLines,
  ].map(({ name }) => ({
    name,
    isSlow: true,
  })),
  ...groups.flatMap(({ lines, isSlow }) => lines.map(({ name }) => ({ name, isSlow }))),
]
const sets: Record<string, string[]> = {
  recipes: ofRecipes,
  queue: queueLines.map(({ name }) => name),
  groups: groupLines.map(({ name }) => name),
  steps: stepLines.map(({ name }) => name),
  'fan-out': fanOutLines.map(({ name }) => name),
  tunnel: tunnelLines.map(({ name }) => name),
}

/** Throws if the command line is wrong. */
export function compareOptions(): CompareOptions {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      all: { type: 'boolean', default: false },
      docs: { type: 'boolean', default: false },
      from: { type: 'string' },
      out: { type: 'string', default: 'bench/results' },
      released: { type: 'boolean', default: false },
      two: { type: 'boolean', default: false },
      rounds: { type: 'string', default: '5' },
      seconds: { type: 'string', default: '2' },
      'warm-up': { type: 'string', default: '15' },
      zones: { type: 'boolean', default: false },
      without: { type: 'string', multiple: true, default: [] },
    },
  })
  const rounds = Number(values.rounds)
  const seconds = Number(values.seconds)
  const warmUpSeconds = Number(values['warm-up'])
  if (!(seconds > 0 && warmUpSeconds > 0) || !(Number.isInteger(rounds) && rounds > 0)) {
    throw new Error(
      '--seconds and --warm-up must be numbers above 0, --rounds a whole number above 0',
    )
  }
  const named = positionals.flatMap((name) => sets[name] ?? [name])
  const known = lines.map(({ name }) => name)
  const unknown = named.filter((name) => !known.includes(name))
  if (unknown.length > 0) {
    throw new Error(
      `unknown line ${unknown.join(', ')}; use ${Object.keys(sets).join(', ')}, or one of ${known.join(', ')}`,
    )
  }
  const usual = lines.filter(({ isSlow }) => !isSlow).map(({ name }) => name)
  const unnamed = values.all ? known : values.from === undefined ? usual : []
  const names = named.length > 0 ? named : unnamed
  const { out, from, docs, released, zones } = values
  if (zones && names.some((name) => !ofRecipes.includes(name))) {
    throw new Error('--zones needs lines of the recipes, such as lock-1')
  }
  // Programs in Go do not call libc, so nothing would delay etcd.
  const without = [...values.without, ...(zones ? ['etcd'] : [])]
  const replicas = values.two ? 2 : 3
  return {
    names,
    rounds,
    seconds,
    warmUpSeconds,
    without,
    out,
    from,
    docs,
    released,
    replicas,
    zones,
  }
}
