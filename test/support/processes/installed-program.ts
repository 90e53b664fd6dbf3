/** Bundles a program that uses the package as applications have it: installed from its tarball. */
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Plugin } from 'esbuild'
import { Project, run } from '../../package/install/project.ts'
import { buildProgram, root } from '../../simulated/mutants/plant.ts'

let installed: Promise<Project> | undefined

/** Leaves the imports of the package to node, which finds the installed one. */
const installedPackage: Plugin = {
  name: 'installed-package',
  setup(bundling) {
    bundling.onResolve({ filter: /^conclave(\/|$)/ }, ({ path }) => ({ path, external: true }))
  },
}

/** Installs the package into an empty project, once for each run of a command. The project is deleted when this process ends. */
export function installedProject(): Promise<Project> {
  return (installed ??= install())
}

/** Puts the program into that project. Processes that are started after this call do not use tsx. */
export async function installedProgram(entry: string): Promise<URL> {
  const { folder } = await installedProject()
  const file = join(folder, `${basename(entry, '.ts')}.mjs`)
  await buildProgram([], file, entry, [installedPackage])
  process.execArgv = ['--enable-source-maps']
  return pathToFileURL(file)
}

async function install(): Promise<Project> {
  const scratch = mkdtempSync(join(tmpdir(), 'conclave-installed-'))
  process.once('exit', () => rmSync(scratch, { recursive: true, force: true }))
  // Packing builds the package, which takes much longer than all else here.
  const options = isBuilt() ? ['--ignore-scripts'] : []
  await run('npm', ['pack', ...options, '--pack-destination', scratch], { cwd: root })
  const tarball = readdirSync(scratch).find((name) => name.endsWith('.tgz')) ?? ''
  const project = new Project(join(scratch, 'project'))
  await project.install([join(scratch, tarball)])
  return project
}

/** Returns true if `dist` is newer than everything that it is made of. */
function isBuilt(): boolean {
  const built = statSync(join(root, 'dist/recipes.d.cts'), { throwIfNoEntry: false })
  if (built === undefined) return false
  const sources = readdirSync(join(root, 'packages'), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /[\\/](src|build)([\\/]|$)/.test(entry.parentPath))
    .map((entry) => join(entry.parentPath, entry.name))
  return [join(root, 'package.json'), ...sources].every(
    (file) => statSync(file).mtimeMs < built.mtimeMs,
  )
}
