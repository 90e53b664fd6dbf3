/** The lines `channels`, `prefix` and `prefix-digests`: what a call costs among 50,000 channels or keys. */
import { Ensemble } from '../../../test/support/processes/ensemble.ts'
import { benchDirectory } from '../../harness.ts'
import { benchLaunch, startScript } from '../../processes.ts'
import type { CompareOptions } from '../options.ts'
import { describeMachine } from '../report/machine.ts'
import type { Comparison, Row } from '../report/rows.ts'
import { headOf, textOf } from '../report/table.ts'
import { startDurableRedis } from '../systems/redis.ts'
import { MissingProgram } from '../systems/system.ts'
import { manyCount, type ScaleRequest } from './scale-worker.ts'

type Request = ScaleRequest<object>
type Endings = (() => Promise<unknown>)[]

interface ScaleSystem {
  readonly about: string
  readonly worker: { ask<Answer>(request: Request): Promise<Answer> }
}

/** Each request is a row. The rows of a line take turns, so that a busy moment of the machine hits all of them. */
export const scaleLines: readonly { name: string; requests: Record<string, Request> }[] = [
  {
    name: 'channels',
    requests: {
      'a message, 1 channel': { type: 'send', channelCount: 1, usedCount: 1 },
      'a message, to one of 50,000 channels': {
        type: 'send',
        channelCount: manyCount,
        usedCount: 1,
      },
      'a message, to 50,000 channels in turn': {
        type: 'send',
        channelCount: manyCount,
        usedCount: manyCount,
      },
    },
  },
  {
    name: 'prefix',
    requests: {
      'delete 5 of 50,000 keys by prefix': { type: 'delete', separator: ':', isCold: true },
      'the same, if no other key has come or gone': {
        type: 'delete',
        separator: ':',
        isCold: false,
      },
    },
  },
  {
    name: 'prefix-digests',
    requests: {
      'delete 5 of 50,000 keys under digests': { type: 'delete', separator: '/', isCold: false },
    },
  },
]

const starts = {
  async Conclave(endings: Endings): Promise<ScaleSystem> {
    const ensemble = await Ensemble.start<Request>({
      parent: benchDirectory(),
      launch: () => benchLaunch('compare/scale/conclave-worker.ts'),
      started: (member) => member.ask({ type: 'connect', options: member.options }),
    })
    endings.push(() => ensemble.end())
    return { about: `Conclave on Node.js ${process.versions.node}`, worker: ensemble.member(1) }
  },
  async Redis(endings: Endings): Promise<ScaleSystem> {
    const options = await startDurableRedis(endings)
    const worker = await startScript<Request>('compare/scale/redis-worker.ts')
    endings.push(() => worker.kill())
    await worker.ask({ type: 'connect', options })
    return { about: 'one Redis with appendfsync always', worker }
  },
}

/** Measures the lines. Calls `onLine` with all results so far, because a later line may fail. */
export async function compareScale(
  options: CompareOptions,
  onLine: (results: Comparison) => void,
): Promise<void> {
  const endings: Endings = []
  try {
    const started = new Map<string, ScaleSystem>()
    for (const [name, start] of Object.entries(starts)) {
      try {
        if (!options.without.includes(name)) started.set(name, await start(endings))
      } catch (error) {
        if (!(error instanceof MissingProgram)) throw error
        console.log(`without ${name}: ${error.message}`)
      }
    }
    const environment = describeMachine([...started.values()])
    const systems = [...started.keys()]
    console.log(`\n${headOf(systems)}`)
    const rows: Row[] = []
    for (const { requests } of scaleLines.filter(({ name }) => options.names.includes(name))) {
      const measured = await measure(started, requests, options.rounds)
      for (const row of measured) console.log(textOf(row, systems))
      rows.push(...measured)
      onLine({ environment, systems, rows })
    }
  } finally {
    for (const end of endings.toReversed()) await end()
  }
}

/** The first round warms up, and is not reported. */
async function measure(
  systems: ReadonlyMap<string, ScaleSystem>,
  requests: Record<string, Request>,
  roundCount: number,
): Promise<Row[]> {
  const rows = Object.entries(requests).map(([title, request]) => {
    const rounds: Record<string, number[]> = {}
    return { title, request, rounds }
  })
  for (let round = 0; round <= roundCount; round += 1) {
    for (const { request, rounds } of rows) {
      for (const [column, { worker }] of systems) {
        const result = await worker.ask<number>(request)
        if (round > 0) rounds[column] = [...(rounds[column] ?? []), result]
      }
    }
  }
  return rows.map(({ request, ...row }) => ({
    ...row,
    unit: request.type === 'send' ? 'µs' : 'ms',
    kind: 'result',
  }))
}
