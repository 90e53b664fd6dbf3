/** The declared types of the installed package, as several versions of TypeScript read them. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { entries } from './entries.ts'
import { run, type Project } from './project.ts'

/** The first one that is supported, and one that is written in another language and has no `node10`. */
export const typeScripts = ['oldest-ts@npm:typescript@5.6.3', 'newest-ts@npm:typescript@7.1.2']

const modules = [
  { module: 'node16', resolution: 'node16', files: ['first.mts', 'uses.mts', 'uses.cts'] },
  { module: 'nodenext', resolution: 'nodenext', files: ['first.mts', 'uses.mts', 'uses.cts'] },
  { module: 'esnext', resolution: 'bundler', files: ['first.mts', 'uses.mts'] },
]

/** Names every export, and fails to compile unless a wrong argument is refused. */
const uses = `
import { connect, CoordinationError, open, type Peer, type Session } from 'conclave'
import { ensemble, type TestEnsemble } from 'conclave/testing'

export async function use(session: Session): Promise<readonly unknown[]> {
  // @ts-expect-error A path is a string.
  await session.get(1)
  const peer: Peer = await open({ id: 1, dir: 'data', ensemble: 'standalone' })
  const kit: TestEnsemble = await ensemble({ peers: 3 })
  return [peer, kit, connect, new CoordinationError('NO_NODE', '').outcome]
}
`

/** Compiles with every version, for every kind of module, and runs what comes out of the program. */
export async function checkTypes(project: Project, program: string): Promise<void> {
  project.write('first.mts', program)
  project.write('uses.mts', uses)
  project.write('uses.cts', uses)
  const always = ['--strict', '--target', 'es2022', '--types', 'node', '--outDir', 'compiled']
  for (const typeScript of typeScripts) {
    const [name = ''] = typeScript.split('@')
    const compiler = join(project.folder, 'node_modules', name, 'bin/tsc')
    for (const { module, resolution, files } of modules) {
      const kind = ['--module', module, '--moduleResolution', resolution]
      await run('node', [compiler, ...always, ...kind, ...files], { cwd: project.folder })
    }
  }
  await checkNode10(project)
  assert.notEqual(await project.runFresh('compiled/first.mjs'), '')
}

/** `node10` reads no `exports`. With `--strict`, an entry without types is an error. */
async function checkNode10(project: Project): Promise<void> {
  const imports = entries.map((entry, index) => `export * as entry${index} from '${entry}'\n`)
  project.write('entries.ts', `${uses}${imports.join('')}`)
  const compiler = 'node_modules/oldest-ts/bin/tsc'
  // Not all declarations of the hosts compile with this version.
  const options = [
    '--strict',
    '--target',
    'es2022',
    '--types',
    'node',
    '--noEmit',
    '--skipLibCheck',
  ]
  const kind = ['--module', 'commonjs', '--moduleResolution', 'node10']
  await run('node', [compiler, ...options, ...kind, 'entries.ts'], { cwd: project.folder })
}
