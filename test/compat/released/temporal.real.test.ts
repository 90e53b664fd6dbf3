/** Values of Temporal are refused beside a real replica of the last release, whatever connects the writer with its peer. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { bundled } from '../../support/processes/one-file.ts'
import { ServiceProcess } from '../../support/processes/service-process.ts'
import { until } from '../../support/processes/waiting.ts'
import { releasedProgram } from '../../system/acceptance/released-program.ts'

const program = 'test/compat/released/temporal-process.ts'
const refusal = 'is a Temporal.Instant, which a replica of 0.12.0 would read as a string'

test('they are refused until the last old replica has left, and read as strings after a rollback', async () => {
  const files = {
    old: fileURLToPath(await releasedProgram(program)),
    current: await bundled(program),
  }
  const folder = mkdtempSync(`${tmpdir()}/conclave-`)
  mkdirSync(`${folder}/storage`)
  const all: ServiceProcess[] = []
  onTestFinished(async () => {
    await Promise.all(all.map((one) => one.kill()))
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
  })
  const start = async (version: keyof typeof files, name: string, more?: object) => {
    const options = {
      role: version === 'old' ? 'reader' : 'writer',
      dir: `${folder}/${name}`,
      ensemble: pathToFileURL(`${folder}/storage`).href,
      secret: 'the secret of this test',
      listen: { host: '127.0.0.1' },
      ...more,
    }
    const command = [process.execPath, files[version], JSON.stringify(options)]
    const child = new ServiceProcess({ command, channel: 'text' })
    all.push(child)
    await until(`${name} has an outcome`, () => /^read |cannot be encoded/m.test(child.text))
    return child
  }
  const old = await start('old', 'old')
  const writers = [
    await start('current', 'client-of-old', { replica: false }),
    await start('current', 'thread'),
    await start('current', 'thread'),
    await start('current', 'inline', { thread: 'inline' }),
  ]
  for (const { text } of writers) expect(text).toContain(refusal)
  expect(old.text).not.toContain('String')

  old.signal('SIGTERM')
  await until('all store it', () =>
    writers.every(({ text }) => text.includes('read [object Temporal.Instant]')),
  )
  const returned = await start('old', 'returned')
  expect(returned.text).toContain('read [object String]')
})
