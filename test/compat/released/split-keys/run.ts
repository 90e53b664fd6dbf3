/**
 * Lets 0.5.0 delete znodes during slow backups until its directory has split keys (ADR 0064). That directory must stay
 * whole through 200,000 writes of today's code and a restart, and the last release must open the result.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { countSplitKeys } from '@conclave/storage/suite'
import { checkDirectory, readDirectory } from 'conclave/backup'
import { asOneFile } from '../../../support/processes/one-file.ts'
import { releasedProgram } from '../../../system/acceptance/released-program.ts'

const source = 'test/compat/released/split-keys/churn.ts'
const programs = {
  '0.5.0': await releasedProgram(source, '0.5.0'),
  released: await releasedProgram(source),
  today: await asOneFile(source),
}

function churn(version: keyof typeof programs, ...args: string[]) {
  const output = execFileSync(process.execPath, [fileURLToPath(programs[version]), ...args])
  return JSON.parse(output.toString()) as { readonly before: string; readonly after: string }
}

/** Changes copies of a directory until one is intact and has split keys, and returns their number. */
async function writeSplitKeys(filled: string, dir: string): Promise<number> {
  for (let round = 1; round <= 20; round += 1) {
    rmSync(dir, { recursive: true, force: true })
    cpSync(filled, dir, { recursive: true })
    churn('0.5.0', dir, '32000', 'slow-backups')
    const count = await countSplitKeys(join(dir, 'snapshot', '1'))
    // 0.5.0 may already have brought a znode back.
    const isIntact = (await checkDirectory(dir)).ok
    console.log(`  0.5.0 has left ${count} split keys, and ${isIntact ? 'no' : 'some'} corruption`)
    if (isIntact && count > 0) return count
  }
  throw new Error('0.5.0 has split no key')
}

const folder = mkdtempSync(join(tmpdir(), 'conclave-split-keys-'))
try {
  const filled = join(folder, 'filled')
  churn('0.5.0', filled, '10000')
  for (const name of ['first', 'second']) {
    const [dir, rolledBack] = [join(folder, name), join(folder, `${name}-rolled-back`)]
    const count = await writeSplitKeys(filled, dir)
    const { digest } = await readDirectory(dir)
    assert.equal(churn('today', dir).before, digest)
    assert.equal(await countSplitKeys(join(dir, 'snapshot', '1')), 0)

    cpSync(dir, rolledBack, { recursive: true })
    const older = churn('released', rolledBack, '20000')
    assert.deepEqual(older, { before: digest, after: (await readDirectory(rolledBack)).digest })

    const { after } = churn('today', dir, '200000')
    assert.equal((await readDirectory(dir)).digest, after)
    assert.equal(churn('today', dir).before, after)
    console.log(
      `${name} directory: ${count} split keys, whole after 200,000 writes, and after a rollback`,
    )
  }
} finally {
  rmSync(folder, { recursive: true, force: true })
}
