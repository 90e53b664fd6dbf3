/** Bundles a program that uses the package as applications have it: installed from its tarball. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Plugin } from 'esbuild'
import { Project, run } from '../../package/install/project.ts'
import { buildProgram, root } from '../../simulated/mutants/plant.ts'

let installed: Promise<Project> | undefined
const programs = new Map<string, Promise<URL>>()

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

/** Puts the program into that project, once. Processes that are started after this call do not inherit its conditions. */
export function installedProgram(entry: string): Promise<URL> {
  const program = programs.get(entry) ?? bundle(entry)
  programs.set(entry, program)
  return program
}

async function bundle(entry: string): Promise<URL> {
  const { folder } = await installedProject()
  const file = join(folder, `${basename(entry, '.ts')}.mjs`)
  await buildProgram([], file, entry, [installedPackage])
  process.execArgv = ['--enable-source-maps']
  return pathToFileURL(file)
}

async function install(): Promise<Project> {
  const scratch = mkdtempSync(join(tmpdir(), 'conclave-installed-'))
  process.once('exit', () => rmSync(scratch, { recursive: true, force: true }))
  await run('npm', ['pack', '--pack-destination', scratch], { cwd: root })
  const tarball = readdirSync(scratch).find((name) => name.endsWith('.tgz')) ?? ''
  const project = new Project(join(scratch, 'project'))
  await project.install([join(scratch, tarball)])
  return project
}
