/** The command line and the output of acceptance programs: `[--short] [--repeat N] [--lanes N] [--part N/M] [--list] [names]`. */
import { inspect, parseArgs } from 'node:util'
import { printList } from '../../../support/list.ts'
import { partOf, type Part } from '../../../support/part.ts'

export type Say = (line: string) => void

/** Ends if everything holds, and throws otherwise. */
export type ProgramOf<Extent> = (extent: Extent, say: Say) => Promise<void>

export interface Suite<Extent> {
  /** How much each program does, without and with `--short`. */
  readonly full: Extent
  readonly short: Extent
  /** The programs that run if the command line names none. Default: all. */
  readonly usual?: readonly string[]
  /** The same with `--short`. Default: `usual`. */
  readonly sample?: readonly string[]
  /** How many run at a time. Default: 1. */
  readonly laneCount?: number
}

/** Runs the programs that the command line chooses, and sets the exit code. */
export async function runSuite<Extent>(
  programs: Readonly<Record<string, ProgramOf<Extent>>>,
  { full, short, usual = Object.keys(programs), sample = usual, laneCount }: Suite<NoInfer<Extent>>,
): Promise<void> {
  const runner = new Runner(programs, full, short)
  const unnamed = runner.isShort ? sample : usual
  await runner.run(runner.named.length > 0 ? runner.named : unnamed, laneCount)
  runner.finish()
}

/** For a suite whose programs do not all run in the same way. */
export class Runner<Extent> {
  readonly isShort: boolean
  /** The programs that the command line names; empty if it names none. */
  readonly named: readonly string[]
  /** How often each program runs, and how many run at a time, if the command line says it. */
  readonly #repeatCount: number | undefined
  readonly #laneCount: number | undefined
  readonly #all: Readonly<Record<string, ProgramOf<Extent>>>
  readonly #extent: Extent
  readonly #part: Part
  /** With `--list`: the programs that would have run. */
  readonly #listed: string[] | undefined
  #passedCount = 0
  #failedCount = 0

  /** Reads the command line. Throws if it names an unknown program. */
  constructor(all: Readonly<Record<string, ProgramOf<Extent>>>, full: Extent, short: Extent) {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: {
        short: { type: 'boolean', default: false },
        list: { type: 'boolean', default: false },
        repeat: { type: 'string' },
        lanes: { type: 'string' },
        part: { type: 'string', default: '1/1' },
      },
    })
    const unknown = positionals.find((name) => !Object.hasOwn(all, name))
    if (unknown !== undefined) {
      throw new Error(`no program ${unknown}; there are ${Object.keys(all).join(', ')}`)
    }
    this.#repeatCount = countFlag('repeat', values.repeat)
    this.#laneCount = countFlag('lanes', values.lanes)
    this.#part = partOf(values.part)
    this.#listed = values.list ? [] : undefined
    this.isShort = values.short
    this.named = positionals
    this.#all = all
    this.#extent = values.short ? short : full
  }

  /** Runs the programs in this order, several at a time. With several lanes, each prints its lines when it ends. */
  async run(names: readonly string[], usualLaneCount = 1, repeatCount = 1): Promise<void> {
    const laneCount = this.#laneCount ?? usualLaneCount
    const all = Object.keys(this.#all)
    const own = names.filter((name) => this.#part.has(all.indexOf(name)))
    if (this.#listed !== undefined) {
      this.#listed.push(...own)
      return
    }
    const waiting = Array.from({ length: this.#repeatCount ?? repeatCount }, () => own).flat()
    const lane = async (): Promise<void> => {
      for (let name = waiting.shift(); name !== undefined; name = waiting.shift()) {
        const lines: string[] = []
        await this.#runOne(name, laneCount === 1 ? console.log : (line) => lines.push(line))
        for (const line of lines) console.log(line)
      }
    }
    await Promise.all(Array.from({ length: laneCount }, lane))
  }

  /** Prints the sum, and sets the exit code. A run without any program fails. */
  finish(): void {
    if (this.#listed !== undefined) printList(Object.keys(this.#all), this.#listed)
    console.log(`acceptance: ${this.#passedCount} passed, ${this.#failedCount} failed`)
    process.exitCode = this.#failedCount > 0 || this.#passedCount === 0 ? 1 : 0
  }

  async #runOne(name: string, print: Say): Promise<void> {
    const begunMs = Date.now()
    print(`${name} …`)
    try {
      await this.#all[name]!(this.#extent, (line) => print(`  ${line}`))
      this.#passedCount += 1
      print(`  passed in ${((Date.now() - begunMs) / 1_000).toFixed(1)} s`)
    } catch (error) {
      this.#failedCount += 1
      print(`  FAILED: ${inspect(error)}`)
    }
  }
}

function countFlag(name: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  if (/^[1-9]\d*$/.test(text)) return Number(text)
  throw new Error(`--${name} is ${text}: expected a number from 1`)
}
