import { expect, onTestFinished, test } from 'vitest'
import { Ensemble } from '../../../../test/support/processes/ensemble.ts'
import { bundled } from '../../../../test/support/processes/one-file.ts'
import { until } from '../../../../test/support/processes/waiting.ts'
import type { Request } from './loading-program.ts'

const program = await bundled('packages/conclave/test/recipes/loading-program.ts')

test('200 callers of getOrSet in two processes load once, in a map and in a direct map', async () => {
  const ensemble = await Ensemble.start<Request>({
    count: 2,
    launch: ({ options }) => ({ command: [process.execPath, program, JSON.stringify(options)] }),
  })
  onTestFinished(() => ensemble.end())
  const askBoth = <Answer>(request: Request): Promise<Answer[]> =>
    Promise.all(ensemble.members.map((member) => member.ask<Answer>(request)))
  const loadCounts = async (): Promise<number[]> =>
    (await askBoth<number>({ type: 'count' })).sort((a, b) => a - b)

  for (const name of ['map', 'direct'] as const) {
    await askBoth({ type: 'prepare', name })
    const calls = askBoth<number[]>({ type: 'call', name, count: 100 })
    await until('a load has begun', async () => (await loadCounts()).some((count) => count > 0))
    await askBoth({ type: 'finish' })
    const values = (await calls).flat()

    expect([values.length, new Set(values).size, await loadCounts()], name).toEqual([
      200,
      1,
      [0, 1],
    ])
  }
})
