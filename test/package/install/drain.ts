/** A web service on another runtime gets SIGTERM during a request, which must still be able to take a lock. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../../support/processes/waiting.ts'
import type { Project } from './project.ts'

const program = `
import { createServer } from 'node:http'
import { join } from 'conclave/recipes'

const closeOnSignals = { drain: () => server.close() }
const app = await join({ dir: 'data', ensemble: 'standalone' }, '/shop', { closeOnSignals })
const server = createServer((_, response) => {
  const pay = async () => response.end(await app.lock('invoice', () => 'paid').catch(String))
  app.shutdownSignal.addEventListener('abort', () => setTimeout(pay, 2_000))
  console.log('begun')
})
server.listen(0, '127.0.0.1', () => console.log('port ' + server.address().port))
`

export async function checkDrain(project: Project, command: readonly string[]): Promise<void> {
  project.write('drain.mjs', program)
  const service = project.startWith(command, 'drain.mjs', mkdtempSync(join(project.folder, 'run-')))
  let printed = ''
  for (const stream of [service.stdout, service.stderr])
    stream?.on('data', (text: Buffer) => (printed += text.toString()))
  const ended = once(service, 'close')
  try {
    const portOf = (): string | undefined => /port (\d+)/.exec(printed)?.[1]
    await until('the service listens', () => portOf() !== undefined)
    const answer = fetch(`http://127.0.0.1:${portOf()}`).then((one) => one.text(), String)
    await until('the request has begun', () => printed.includes('begun'))
    service.kill('SIGTERM')
    assert.equal(await answer, 'paid', printed)
    assert.deepEqual(await ended, [0, null], printed)
    assert.doesNotMatch(printed, /the drain has not ended/)
  } finally {
    service.kill('SIGKILL')
  }
}
