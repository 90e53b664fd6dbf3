/** Every entry of the installed package, by `import` and by `require`. The project must have the hosts. */
import assert from 'node:assert/strict'
import { readManifest } from '../../support/source-files.ts'
import type { Project } from './project.ts'

/** As an application names them: `conclave`, `conclave/backup` and so on. */
export const entries = Object.keys(readManifest('package.json').exports ?? {})
  .filter((subpath) => subpath !== './package.json')
  .map((subpath) => `conclave${subpath.slice(1)}`)

export async function checkEntries(project: Project): Promise<void> {
  const programOf = (load: string): string => `
for (const entry of ${JSON.stringify(entries)}) {
  const names = Object.keys(${load}(entry)).filter((name) => !['default', 'module.exports'].includes(name))
  console.log(entry, names.sort().join())
}
`
  project.write('entries.mjs', programOf('await import'))
  project.write('entries.cjs', programOf('require'))
  const imported = await project.runFresh('entries.mjs')
  assert.doesNotMatch(imported, / $/m, 'an entry exports nothing')
  assert.equal(await project.runFresh('entries.cjs'), imported)
}
