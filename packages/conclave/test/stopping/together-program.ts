/** A process for together.real.test.ts. Its arguments are the source of `join` as JSON, and its role. */
import { once } from 'node:events'
import { join, type JoinSource } from 'conclave/recipes'
import { sleep } from '../../../../test/support/processes/waiting.ts'

const [source = '', role = ''] = process.argv.slice(2)
const say = (line: string): boolean => process.stdout.write(`${line}\n`)

const app = await join(JSON.parse(source) as JoinSource, role === 'replica' ? '/web' : '/shop', {
  onWait: () => undefined,
  ...(role === 'replica' && { closeOnSignals: { graceMs: 8_000 } }),
})
const shutdown = once(app.shutdownSignal, 'abort')
if (role !== 'replica') {
  const mails = app.queue('mails')
  const begun = Promise.withResolvers<void>()
  mails.work(async ({ signal }) => {
    begun.resolve()
    await shutdown
    if (role === 'endless worker') await once(signal, 'abort')
    for (let step = 0; step < 3; step += 1) await sleep(700).then(() => process.stderr.write('.\n'))
  })
  await mails.add('to ada', { id: 'mail', keepMs: 60_000 })
  await begun.promise
}
say('ready')
