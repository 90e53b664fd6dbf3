/** The programs of run.ts that use the bucket from outside the replicas. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { bundled } from '../../../support/processes/one-file.ts'
import { until } from '../../../support/processes/waiting.ts'
import type { ProgramOf } from '../harness/runner.ts'
import { cloud, isDatabase } from '../harness/storage/server.ts'
import { Shop } from './shop.ts'

/** What Conclave says about wrong credentials. */
export const refusal = isDatabase(cloud) ? 'the login is refused' : 'the credentials are refused'

/** Runs a program with only these variables. Rejects with its output. */
async function run(source: string, env: NodeJS.ProcessEnv, ...args: string[]): Promise<string> {
  const running = promisify(execFile)(process.execPath, [await bundled(source), ...args], { env })
  const { stdout } = await running.catch((cause: unknown) => {
    throw new Error(`${String(cause)}${(cause as { stdout: string }).stdout}`, { cause })
  })
  return stdout
}

const conclave = 'packages/cli/src/main.ts'

export const contract: ProgramOf<unknown> = (_, say) =>
  Shop.run(async ({ server }) => {
    const urls = [server.urlOf('my%20shop+%C3%BC/NUMBER'), server.urlOf('shop', 'missing')]
    const output = await run(
      'test/system/acceptance/bucket/contract.ts',
      server.credentials,
      ...urls,
    )
    for (const line of output.trim().split('\n')) say(line)
  })

export const doctor: ProgramOf<unknown> = (_, say) =>
  Shop.run(async ({ server }) => {
    const check = (env: NodeJS.ProcessEnv, bucket?: string): Promise<string> =>
      run(conclave, env, 'doctor', '--backup', server.urlOf('shop', bucket))
    await check(server.credentials)
    await assert.rejects(check(server.wrongCredentials), new RegExp(refusal))
    await assert.rejects(check(server.credentials, 'missing'), /missing does not exist/)
    say('passes, and names wrong credentials and a missing bucket')
  })

export const rewind: ProgramOf<unknown> = (_, say) =>
  Shop.run(async (shop) => {
    await shop.start()
    await shop.serving()
    const [time, then] = [new Date().toISOString(), shop.highestCount]
    await until('the replicas write', () => shop.highestCount > then + 100)
    await shop.stop('SIGTERM')
    const { server, highestCount } = shop
    await run(conclave, server.credentials, 'backups', 'rewind', server.urlOf('shop'), time)
    await shop.start()
    const found = await shop.serving()
    // Some writes were not reported yet.
    assert.ok(found >= then && found < then + 20, `the counter is ${found}, and was ${then}`)
    say(`the counter goes back from ${highestCount} to ${found}`)
  })
