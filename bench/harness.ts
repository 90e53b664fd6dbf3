/**
 * The parts that all benches share: options, medians, output, and a description of the machine. A bench
 * only measures; it does not decide whether a result is good.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, statfsSync, writeFileSync } from 'node:fs'
import { cpus, tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

/** One line of a result. The keys of `figures` are the units. */
export interface Figures {
  readonly name: string
  readonly conditions: string
  readonly figures: Readonly<Record<string, number>>
}

export interface BenchOptions {
  /** Duration of one measurement. */
  readonly seconds: number
  /** Number of complete runs. The result is their median. */
  readonly runs: number
}

export interface Bench {
  readonly name: string
  /** One line that explains the bench in the output. */
  readonly about: string
  run(options: BenchOptions): Promise<readonly Figures[]>
}

/** Returns the median; of an even number of values, the upper one of the middle two. */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[Math.floor(sorted.length / 2)] ?? Number.NaN
}

/** Returns the median of each figure. All runs must have the same measurements in the same order. */
export function medianRun(runs: readonly (readonly Figures[])[]): Figures[] {
  const [first = []] = runs
  return first.map(({ name, conditions, figures }, index) => {
    const keys = Object.keys(figures)
    const middle = keys.map((key) => {
      const values = runs.map((run) => run[index]?.figures[key] ?? Number.NaN)
      return [key, median(values)] as const
    })
    return { name, conditions, figures: Object.fromEntries(middle) }
  })
}

export function printFigures(results: readonly Figures[]): void {
  for (const { name, conditions, figures } of results) {
    const shown = Object.entries(figures).map(([unit, value]) => `${format(value)} ${unit}`)
    console.log(`  ${name.padEnd(34)} ${conditions.padEnd(44)} ${shown.join('   ')}`)
  }
}

function format(value: number): string {
  if (value >= 100) return Math.round(value).toLocaleString('en')
  return value.toFixed(value >= 10 ? 1 : 3)
}

/**
 * Returns this process's directory for the data of benches, which it deletes at the end. Set `BENCH_DIR` if
 * the system's temporary directory is not on the disk that you want to measure.
 */
export function benchDirectory(): string {
  const parent = process.env['BENCH_DIR'] ?? tmpdir()
  const directory = join(parent, `conclave-bench-${process.pid}`)
  mkdirSync(directory, { recursive: true })
  return directory
}

const fileSystems: Readonly<Record<number, string>> = {
  0xef53: 'ext4',
  0x58465342: 'xfs',
  0x9123683e: 'btrfs',
  0x01021994: 'tmpfs',
  0x794c7630: 'overlayfs',
}

/** Describes the machine and the commit. */
export function environment(): Record<string, string> {
  const commit = execFileSync('git', ['rev-parse', '--short', 'HEAD'], { encoding: 'utf8' }).trim()
  const [cpu] = cpus()
  const type = statfsSync(benchDirectory()).type
  return {
    commit,
    node: process.version,
    cpu: `${cpus().length} × ${cpu?.model ?? 'unknown'}`,
    fileSystem: fileSystems[type] ?? `0x${type.toString(16)}`,
    fsync: 'on: every acknowledged write is durable',
    date: new Date().toISOString(),
  }
}

export function writeResults(
  file: string,
  results: Readonly<Record<string, readonly Figures[]>>,
): void {
  writeFileSync(file, `${JSON.stringify({ environment: environment(), results }, null, 2)}\n`)
}

/** Parses `npm run bench -- engine [names] [--seconds n] [--runs n] [--json file]`. */
export function benchArguments(): BenchOptions & {
  names: readonly string[]
  json: string | undefined
} {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      seconds: { type: 'string', default: '3' },
      runs: { type: 'string', default: '3' },
      json: { type: 'string' },
    },
  })
  const seconds = Number(values.seconds)
  const runs = Number(values.runs)
  if (!(seconds > 0) || !(Number.isInteger(runs) && runs > 0)) {
    throw new Error('--seconds must be a number above 0, --runs a whole number above 0')
  }
  return { seconds, runs, names: positionals, json: values.json }
}

/** Returns the parts that the command line names, or all. Throws before any has run if a name is unknown. */
export function chosenParts<Part>(parts: Record<string, Part>, names: readonly string[]): Part[] {
  if (names.length === 0) return Object.values(parts)
  return names.map((name) => {
    if (Object.hasOwn(parts, name)) return parts[name] as Part
    throw new Error(`no part ${name}; there are ${Object.keys(parts).join(', ')}`)
  })
}
