/**
 * A program that passes what it has at hand as the options of its calls: an owner, the run of a job, the context of a
 * request. The types allow every object with a `signal`, and no page shows it. Runs with 00a49da, and so must with today's package.
 */
import assert from 'node:assert/strict'
import type { Session } from 'conclave'
import { Counter, join, type App } from 'conclave/recipes'
import { ensemble } from 'conclave/testing'

interface Context {
  readonly signal: AbortSignal
}

class RequestContext {
  readonly user = 'ann'
  readonly requestId = 7

  get signal(): AbortSignal {
    return new AbortController().signal
  }
}

let count = 0

/** The calls that accepted other keys in 00a49da. */
async function callRecipes(app: App, session: Session, context: Context): Promise<void> {
  const name = `name-${(count += 1)}`
  assert.equal(await app.counter(name).add(2, context), 2)
  assert.equal(await new Counter(session, `/${name}`).add(1, context), 1)
  const value = await app.value(name, { initial: 1 })
  await value.ready(context)
  assert.equal(await value.update((old) => old + 1, context), 2)
  await app.ready(context)
  assert.equal(await app.session(context), session)
}

const group = await ensemble({ peers: 1, seed: 1 })
const errors: unknown[] = []
const onError = (error: unknown): void => void errors.push(error)
const app = await join(group.peer(1), '/shop', { clock: group.clock, onError })
const session = await app.session()

await callRecipes(app, session, new RequestContext())
await app.lock('outer', (held) => callRecipes(app, session, held))
await app.once('outer', (owner) => callRecipes(app, session, owner))
let runCount = 0
app.schedule('outer', { everyMs: 1_000 }, async (run) => {
  await callRecipes(app, session, run)
  runCount += 1
})
await group.until(() => runCount > 0 || errors.length > 0)
await app.close(new RequestContext())
await group.close()
assert.deepEqual(errors, [])
console.log('done')
