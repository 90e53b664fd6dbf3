/**
 * A process of temporal.real.test.ts, of this version or of the last release: `temporal-process.ts OPTIONS`. It stores
 * or reads an instant again and again, and prints each new outcome.
 */
import { join, type ClientOptions } from 'conclave/recipes'
import { sleep } from '../../support/processes/waiting.ts'

const { role, ...options } = JSON.parse(process.argv[2] ?? '') as ClientOptions & {
  readonly role: 'writer' | 'reader'
}
const times = (await join(options, '/shop', { closeOnSignals: true })).map('times')

async function attempt(): Promise<string> {
  if (role === 'writer') await times.set('due', Temporal.Instant.from('2030-01-01T09:00Z'))
  const due = await times.get('due')
  return `read ${Object.prototype.toString.call(due)}`
}

for (let last = ''; ;) {
  const outcome = await attempt().catch((error: unknown) => (error as Error).message)
  if (outcome !== last) console.log((last = outcome))
  await sleep(100)
}
