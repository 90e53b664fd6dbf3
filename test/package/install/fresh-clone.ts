/** `npm pack ../conclave`, as the README says it, on a clone in which nothing is installed. */
import assert from 'node:assert/strict'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../support/source-files.ts'
import { type Project, run } from './project.ts'

/** Packs the last commit. The repository's `dist` must be a build of the same sources. */
export async function checkFreshClone({ folder }: Project): Promise<void> {
  const clone = join(folder, '../conclave')
  await run('git', ['clone', '--quiet', root, clone])
  const printed = await run('npm', ['pack', '../conclave', '--quiet'], { cwd: folder })

  const installed = Number(/added (\d+) packages/.exec(printed)?.[1])
  assert.ok(installed < 40, `more than the build tools were installed:\n${printed}`)
  assert.ok(!existsSync(join(clone, 'node_modules')), 'the clone has got a node_modules')
  assert.equal(await run('git', ['status', '--porcelain'], { cwd: clone }), '')

  await run('tar', ['-xf', printed.trim().split('\n').at(-1) ?? ''], { cwd: folder })
  const built = readdirSync(join(root, 'dist')).filter((name) => /\.([cm][jt]s|map)$/.test(name))
  const read = (from: string, name: string): Buffer => readFileSync(join(from, 'dist', name))
  const different = built.filter(
    (name) => !read(root, name).equals(read(join(folder, 'package'), name)),
  )
  assert.ok(built.includes('index.d.cts'))
  assert.deepEqual(different, [], 'the build needs a package that prepare.js does not install')
}
