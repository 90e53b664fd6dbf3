/** Recipes in applications that are compiled for older targets, or that attach their own properties. */
import { runInThisContext } from 'node:vm'
import { ensemble } from 'conclave/testing'
import ts from 'typescript'
import { describe, expect, test } from 'vitest'
import { memberOf } from '../../packages/recipes/test/members-of.ts'

describe.each(['es5', 'es2016', 'es2022'])('compiled for %s', (target) => {
  /** Runs the body of a leader's callback, and returns what it has pushed to `steps` within `ms`. */
  async function stepsOf(body: string, ms: number): Promise<string[]> {
    const { options } = ts.convertCompilerOptionsFromJson({ target }, '.')
    const code = ts.transpile(`const task = app.lead('a', async () => { ${body} })`, options)
    const start = runInThisContext(`(app, clock, steps) => { ${code} }`) as (
      ...args: unknown[]
    ) => void
    await using group = await ensemble({ peers: 1 })
    const steps: string[] = []
    start((await memberOf(group)).app, group.clock, steps)
    await group.advance(ms)
    return steps
  }

  test('a leader can await its own stop', async () => {
    const body = `await clock.sleep(10); await task.stop(); steps.push('stopped')`

    expect(await stepsOf(body, 1_500)).toEqual(['stopped'])
  })

  test('the stop from a timer waits for the leader', async () => {
    const body = `
      clock.sleep(10).then(async () => { await task.stop(); steps.push('stopped') })
      await clock.sleep(5000)
      steps.push('ended')`

    expect(await stepsOf(body, 6_000)).toEqual(['ended', 'stopped'])
  })
})

test('an application can attach its own peer to the app', async () => {
  await using group = await ensemble({ peers: 1 })
  const { app } = await memberOf(group)

  expect(Object.assign(app, { peer: 'mine' }).peer).toBe('mine')
})
