/** 0.10.0 ran with URLs that are now refused. The refusal must name a URL that opens what it has stored. */
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, expect, test } from 'vitest'
import { startPostgres } from '../../support/postgres/postgres-server.ts'
import { bundled } from '../../support/processes/one-file.ts'
import { releasedProgram } from '../../system/acceptance/released-program.ts'

const script = 'test/compat/released/use-bucket.ts'
const current = await bundled(script)
const released = fileURLToPath(await releasedProgram(script, '0.10.0'))
const folder = mkdtempSync(join(tmpdir(), 'conclave-urls-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))
const server = await startPostgres({ access: ['host all all 127.0.0.1/32 scram-sha-256'] })
afterAll(() => server.close())
await server.query("CREATE ROLE ada LOGIN PASSWORD 'hush'")

/** Adds an order, and returns the earlier ones. */
async function ordersAt(program: string, url: string): Promise<unknown> {
  const args = [program, mkdtempSync(join(folder, 'data-')), url]
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 100_000 })
  return (JSON.parse(stdout) as { readonly orders: unknown }).orders
}

async function expectRefusalToLeadToData(url: string): Promise<void> {
  expect(await ordersAt(released, url)).toEqual([])
  const { stderr } = await ordersAt(current, url).then(
    () => ({ stderr: 'it was accepted' }),
    (error: unknown) => error as { readonly stderr: string },
  )
  const [, atData, corrected] =
    (/BAD_OPTION/.test(stderr) &&
      /its data is at '(\w+:\/\/.+)'$|Write '(\w+:\/\/.+)', which names the same data$/m.exec(
        stderr,
      )) ||
    []

  expect(stderr).not.toContain('hush')
  expect(await ordersAt(current, (atData ?? corrected ?? stderr).replace('***', 'hush'))).toEqual([
    'order 1',
  ])
}

test.concurrent.each([
  ['shop-${STAGE}', 'shop-${STAGE}'],
  ['shop # production', 'shop '],
  ['blog#2', 'blog'],
  ['shop&keepDays=9', 'shop&keepDays=9'],
])('the data of the folder %j stays within reach', async (path, name) => {
  mkdirSync(join(folder, name))
  await expectRefusalToLeadToData(`file://${folder}/${path}`)
})

test.concurrent.each([
  ['a?conclave_prefix=preview', 'a'],
  ['b?schema=app;conclave.prefix=preview', 'b'],
  ['c?conclave.prefix=shop&table=app.state', 'c'],
  ['d_${STAGE}', 'd_${STAGE}'],
  ['e?conclave.prefix=shop&sslMode=disable', 'e'],
])('the data of the database %j stays within reach', async (path, name) => {
  await server.query(`CREATE DATABASE "${name}" OWNER ada`)
  await expectRefusalToLeadToData(`postgres://ada:hush@127.0.0.1:${server.port}/${path}`)
})
