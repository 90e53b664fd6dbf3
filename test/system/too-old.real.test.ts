/** A process of this version beside real ones of 0.12.0: it serves nothing, and names both versions and the upgrade step. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../support/processes/free-ports.ts'
import { bundled } from '../support/processes/one-file.ts'
import { ServiceProcess } from '../support/processes/service-process.ts'
import { until } from '../support/processes/waiting.ts'
import { releasedProgram } from './acceptance/released-program.ts'

const program = 'test/system/too-old-process.ts'
const host = '127.0.0.1'
const step =
  'upgrade it to 0.13.0 (commit 820ccabc) first, or stop all old processes before you start this version'
const refusal = `before 0.13.0, which speaks versions 10 to 11 of the protocol, we speak version`
const files = { old: '', current: '', last: '' }

beforeAll(async () => {
  files.old = fileURLToPath(await releasedProgram(program, '0.12.0'))
  files.last = fileURLToPath(await releasedProgram(program))
  files.current = await bundled(program)
})

function newFolder(): string {
  const folder = mkdtempSync(`${tmpdir()}/conclave-`)
  onTestFinished(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))
  return folder
}

function start(version: keyof typeof files, options: object): ServiceProcess {
  const all = JSON.stringify({ dir: newFolder(), secret: 'the secret of this test', ...options })
  const command = [process.execPath, files[version], all]
  const started = new ServiceProcess({ command, channel: 'text' })
  onTestFinished(() => started.kill())
  return started
}

async function untilServing(...processes: readonly ServiceProcess[]): Promise<void> {
  await until('all serve', () => processes.every(({ text }) => /^start \d/m.test(text)))
}

async function expectToWait(one: ServiceProcess): Promise<void> {
  await until('the warning names the upgrade step', () => one.text.includes(step))
  const warning = one.text.split('\n').find((line) => line.includes(step))

  expect(warning).toContain('CONCLAVE_WAITING')
  expect(warning).toContain(refusal)
  expect(one.text).not.toMatch(/^start/m)
}

async function stop(processes: readonly ServiceProcess[]): Promise<void> {
  for (const one of processes) one.signal('SIGTERM')
  await Promise.all(processes.map(({ ended }) => ended))
}

test.each([1, 3])('listed member %i waits, whichever side dials', async (newId) => {
  const ensemble = (await freePorts(3)).map((port, at) => ({ id: at + 1, host, port }))
  const options = ensemble.map(({ id }) => ({ id, ensemble, dir: newFolder() }))
  const old = options.map((one) => start('old', one))
  await untilServing(...old)
  await stop(old.splice(newId - 1, 1))
  const upgraded = start('current', options[newId - 1]!)
  await expectToWait(upgraded)

  await stop(old)
  const others = options.filter(({ id }) => id !== newId).map((one) => start('current', one))
  const all = [upgraded, ...others]
  await untilServing(...all)
  expect(all.map(({ text }) => /^start (\d)/m.exec(text)?.[1]).sort()).toEqual(['4', '5', '6'])
})

test('a replica that is discovered by its address waits, and so does a client', async () => {
  const ports = await freePorts(3)
  const ensemble = `${ports.map((port) => `${host}:${port}`).join()}?volumes=true`
  const old = ports.map((port) => start('old', { ensemble, listen: { host, port } }))
  await untilServing(...old)
  await stop(old.slice(0, 1))

  await Promise.all([
    expectToWait(start('current', { ensemble, listen: { host, port: ports[0] } })),
    expectToWait(start('current', { ensemble, replica: false })),
  ])
})

test('with shared storage, a replica and a client wait, and continue with the data once the old replica has stopped', async () => {
  const options = { ensemble: pathToFileURL(newFolder()).href, listen: { host } }
  const old = start('old', options)
  await untilServing(old)
  const both = [start('current', options), start('current', { ...options, replica: false })]
  await Promise.all(both.map(expectToWait))

  await stop([old])
  await untilServing(...both)
  expect(both.map(({ text }) => /^start (\d)/m.exec(text)?.[1]).sort()).toEqual(['2', '3'])
})

test('a replica and a client of 0.12.0 wait beside a replica of this version', async () => {
  const options = { ensemble: pathToFileURL(newFolder()).href, listen: { host } }
  await untilServing(start('current', options))
  const old = [start('old', options), start('old', { ...options, replica: false })]
  const cause = 'speaks versions 12 to 13 of the protocol, we speak versions 10 to 11'
  await until('both name the versions', () => old.every(({ text }) => text.includes(cause)))

  for (const { text } of old) expect(text).not.toMatch(/^start/m)
})

test('a process shares the peer of the last release, and is refused by an older one', async () => {
  const inNewFolder = (): object => ({ ensemble: 'standalone', dir: newFolder() })
  const [ofOld, ofLast] = [inNewFolder(), inNewFolder()]
  await untilServing(start('old', ofOld), start('last', ofLast))
  const refused = start('current', ofOld)

  await untilServing(start('current', ofLast))
  expect(await refused.ended).toBe(1)
  expect(refused.text).toContain(`runs a version of Conclave before 0.13.0; ${step}`)
})

test('a process of the last release shares the peer of this version', async () => {
  const options = { ensemble: 'standalone', dir: newFolder() }
  await untilServing(start('current', options))
  const guest = start('last', options)
  await untilServing(guest)

  expect(guest.text).toMatch(/^start 2/m)
})
