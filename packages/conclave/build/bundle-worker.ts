/**
 * The program of a worker thread for everything but the package, whose worker shares the package's files: for running
 * from the sources, for bundled programs of tests and benchmarks, and for the single executable.
 */
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { build, type BuildOptions, type Plugin } from 'esbuild'

const root = fileURLToPath(new URL('../../../', import.meta.url))

/** The optional packages that a bundle would otherwise take in. */
export const cloudSdks = ['@aws-sdk/client-s3', '@azure/*', 'google-auth-library', 'pg']

/** The module that says where the program is. */
export const workerScriptModule = /platform[\\/]worker-script\.ts$/

/** Returns the text that replaces that module. `script` is the expression for its result. */
export function workerScriptOf(script: string): string {
  return `export const workerScript = async () => (${script})\n`
}

/** Returns the plugin that replaces that module. */
export function withWorkerScript(script: () => string | Promise<string>): Plugin {
  return {
    name: 'worker-script',
    setup(bundling) {
      bundling.onLoad({ filter: workerScriptModule }, async () => ({
        contents: workerScriptOf(await script()),
      }))
    },
  }
}

/** The options of esbuild for the program. */
export const workerOptions = {
  absWorkingDir: root,
  entryPoints: ['packages/conclave/src/thread/worker-side/program.ts'],
  bundle: true,
  platform: 'node',
  format: 'cjs',
  target: 'node26',
  conditions: ['@conclave/source'],
  logLevel: 'warning',
} satisfies BuildOptions

/** Writes the program to this file, which must be below node_modules. Other processes may be starting it meanwhile. */
export async function writeWorker(file: string, plugins: readonly Plugin[] = []): Promise<void> {
  const { outputFiles } = await build({
    ...workerOptions,
    outfile: file,
    write: false,
    sourcemap: true,
    external: ['level', ...cloudSdks],
    plugins: [...plugins, withWorkerScript(() => '{ file: __filename }')],
  })
  for (const { path, contents } of outputFiles) {
    const draft = `${path}.${String(process.pid)}`
    writeFileSync(draft, contents)
    renameSync(draft, path)
  }
}

/** Writes the program for a process that runs from the sources, and returns its path. */
export async function cachedWorker(): Promise<string> {
  const folder = `${root}node_modules/.cache/programs`
  mkdirSync(folder, { recursive: true })
  await writeWorker(`${folder}/worker.cjs`)
  return `${folder}/worker.cjs`
}
