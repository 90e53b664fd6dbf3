/** The lines about requests per second, and about the time of one request. */
import { inRounds, portsOf, type Contender } from './contenders.ts'
import { cpuMicrosOf } from './resources.ts'
import type { Line, LineOptions } from './all-lines.ts'
import type { LoadShape, Turn } from '../load/requests.ts'
import type { Row } from '../report/rows.ts'

interface Shape extends LoadShape {
  readonly name: string
  readonly title: string
  readonly connections: number
}

/** Enough requests to keep every system busy. */
const many = { connections: 30, outstanding: 100 }
const small = { ...many, valueBytes: 100 }

/** `create` is the last one, because faster systems then have a larger tree. */
const shapes: readonly Shape[] = [
  {
    ...small,
    name: 'set-1x1',
    title: 'set 100 B',
    operation: 'set',
    connections: 1,
    outstanding: 1,
  },
  {
    ...small,
    name: 'get-1x1',
    title: 'get 100 B',
    operation: 'get',
    connections: 1,
    outstanding: 1,
  },
  {
    ...small,
    name: 'set-6x16',
    title: 'set 100 B',
    operation: 'set',
    connections: 6,
    outstanding: 16,
  },
  { ...small, name: 'set', title: 'set 100 B', operation: 'set' },
  { ...many, name: 'set-1k', title: 'set 1 KiB', operation: 'set', valueBytes: 1_024 },
  { ...small, name: 'get', title: 'get 100 B', operation: 'get' },
  { ...small, name: 'mixed', title: '90 % get, 10 % set', operation: 'mixed' },
  { ...small, name: 'multi', title: 'transaction of 10 sets', operation: 'multi', outstanding: 10 },
  {
    ...small,
    name: 'children',
    title: 'list 1,000 children',
    operation: 'children',
    connections: 6,
    outstanding: 16,
  },
  { ...small, name: 'create', title: 'create sequential', operation: 'create' },
]

export const loadLines: readonly Line[] = shapes.map((shape) => ({
  name: shape.name,
  measure: (contenders, options) => measure(contenders, shape, options),
}))

/** The time of a turn that is not reported, with which each line begins. */
const minUnreportedSeconds = 3

/**
 * Runs loads that are not reported, until the compilers of V8 and Java have finished, as in servers that run for days.
 * With many writes at once, that takes Conclave 20 s. Single writes come after them, because a server does many steps
 * only once for a batch.
 */
export async function warmUp(contenders: readonly Contender[]): Promise<void> {
  const writes: Shape = { ...small, name: 'warm-up', title: 'warm-up', operation: 'set' }
  await runUnreported(contenders, writes, 20)
  await runUnreported(contenders, { ...writes, connections: 1, outstanding: 1 }, 10)
}

/** Connects all contenders, and runs one turn of each. */
async function runUnreported(
  contenders: readonly Contender[],
  shape: Shape,
  seconds: number,
): Promise<void> {
  const { connections } = shape
  for (const { ensemble, load } of contenders) {
    await load.ask({ type: 'connect', ports: await portsOf(ensemble), connections })
  }
  await inRounds(contenders, 1, (contender) => runTurn(contender, shape, seconds))
}

/** One turn, with the CPU time per request of the members and of the load. */
type Measured = Turn & { readonly membersMicros: number; readonly loadMicros: number }

async function measure(
  contenders: readonly Contender[],
  shape: Shape,
  { rounds, seconds }: LineOptions,
): Promise<readonly Row[]> {
  const { connections, outstanding, title: what } = shape
  await runUnreported(contenders, shape, Math.max(seconds, minUnreportedSeconds))
  const measured = await inRounds(contenders, rounds, (contender) =>
    runTurn(contender, shape, seconds),
  )
  const row = (
    title: string,
    unit: Row['unit'],
    kind: Row['kind'],
    of: (one: Measured) => number,
  ): Row => ({
    title: `${what}, ${String(connections)} × ${String(outstanding)}${title}`,
    unit,
    kind,
    rounds: Object.fromEntries(
      Object.entries(measured).map(([name, turns]) => [name, turns.map(of)]),
    ),
  })
  const results =
    connections * outstanding === 1
      ? [
          row(', p50', 'ms', 'result', ({ p50Ms }) => p50Ms),
          row(', p99', 'ms', 'result', ({ p99Ms }) => p99Ms),
        ]
      : [row('', '/s', 'result', ({ perSecond }) => perSecond)]
  return [
    ...results,
    row(': members', 'µs', 'cost', ({ membersMicros }) => membersMicros),
    row(': load', 'µs', 'cost', ({ loadMicros }) => loadMicros),
  ]
}

async function runTurn(
  { name, ensemble, load }: Contender,
  { operation, valueBytes, outstanding }: Shape,
  seconds: number,
): Promise<Measured> {
  const membersMicros = (): number =>
    ensemble.up.reduce((sum, member) => sum + cpuMicrosOf(member.process.pid), 0)
  const before = [membersMicros(), cpuMicrosOf(load.pid)] as const
  const turn = await load.ask<Turn>({ type: 'run', operation, valueBytes, outstanding, seconds })
  if (turn.errors > 0) throw new Error(`${name}: ${String(turn.errors)} requests failed`)
  return {
    ...turn,
    membersMicros: (membersMicros() - before[0]) / turn.answers,
    loadMicros: (cpuMicrosOf(load.pid) - before[1]) / turn.answers,
  }
}
