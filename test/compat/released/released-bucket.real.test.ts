/** Buckets that the last release has written, and buckets that it must restore after a rollback. */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { bundled } from '../../support/processes/one-file.ts'
import { releasedProgram } from '../../system/acceptance/released-program.ts'

const script = 'test/compat/released/use-bucket.ts'
const current = await bundled(script)
const released = fileURLToPath(await releasedProgram(script))

/** Runs the programs one after the other on one bucket, each with an empty directory. */
async function expectEachRestores(programs: readonly string[]): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-released-'))
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
  const bucket = pathToFileURL(mkdtempSync(join(folder, 'bucket-'))).href
  const orders: string[] = []
  let lastToken = 0n
  for (const program of programs) {
    const args = [program, mkdtempSync(join(folder, 'data-')), bucket]
    const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 60_000 })
    const { token, ...restored } = JSON.parse(stdout) as { readonly token: string }

    expect(restored).toEqual({ orders, migratedIn: 1 })
    expect(BigInt(token)).toBeGreaterThan(lastToken)
    lastToken = BigInt(token)
    orders.push(`order ${orders.length + 1}`)
  }
}

test('the last release begins a bucket that this version restores, and restores it after a rollback', async () => {
  await expectEachRestores([released, current, released])
})

test('the last release restores a bucket that this version has begun, and hands it back', async () => {
  await expectEachRestores([current, released, current])
})
