/**
 * Plants a mutant in the sources while they are loaded: by esbuild for the simulator, by vite for
 * tests. An edit that does not fit is an error: the mutant is outdated.
 */
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build as bundle, type Plugin } from 'esbuild'
import {
  cloudSdks,
  withWorkerScript,
  writeWorker,
} from '../../../packages/conclave/build/bundle-worker.ts'
import type { Edit, InTests } from './mutant.ts'

export const root = fileURLToPath(new URL('../../../', import.meta.url))

/** Returns the path of the test file from the root of the repository. */
export function testFileOf({ file }: InTests): string {
  const paths = ['', '.long', '.deferred', '.real'].map((kind) => `${file}${kind}.test.ts`)
  const path = paths.find((one) => existsSync(root + one))
  if (path === undefined) throw new Error(`there is no test file ${file}`)
  return path
}

/** Returns the changed text of each edited file, by absolute path. */
export function plant(edits: readonly Edit[]): ReadonlyMap<string, string> {
  const changed = new Map<string, string>()
  for (const { file, from, to } of edits) {
    const path = root + file
    const text = changed.get(path) ?? readFileSync(path, 'utf8')
    const pieces = text.split(from)
    if (pieces.length !== 2) {
      const count = String(pieces.length - 1)
      throw new Error(
        `the mutant is outdated: ${file} must contain this once, but has it ${count} times:\n${from}`,
      )
    }
    changed.set(path, pieces.join(to))
  }
  return changed
}

/** Bundles `entry` with the edited sources into one file, which imports only installed packages. */
export async function buildProgram(
  edits: readonly Edit[],
  outfile: string,
  entry: string,
  plugins: readonly Plugin[] = [],
): Promise<void> {
  const changed = plant(edits)
  const planting: Plugin = {
    name: 'planting',
    setup: (build) => {
      build.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const contents = changed.get(path)
        return contents === undefined ? undefined : { contents, loader: 'ts' }
      })
    },
  }
  const worker = withWorkerScript(async () => {
    const file = outfile.replace(/\.mjs$/, '') + '.worker.cjs'
    mkdirSync(dirname(file), { recursive: true })
    await writeWorker(file, [planting])
    return `{ file: decodeURIComponent(new URL(${JSON.stringify(basename(file))}, import.meta.url).pathname) }`
  })
  await bundle({
    entryPoints: [root + entry],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    conditions: ['@conclave/source'],
    external: [
      ...cloudSdks,
      'level',
      '@fastify/csrf-protection',
      'connect-flash',
      'csrf-sync',
      'passport',
      'passport-local',
      'msgpackr',
      'pg',
      'bullmq',
      'ioredis',
      '@socket.io/redis-adapter',
      'redlock',
      'socket.io',
      'socket.io-client',
      'socket.io-adapter',
      'express',
      'express-*',
      'fastify',
      '@fastify/*',
      '@nestjs/*',
    ],
    plugins: [...plugins, planting, worker],
    logLevel: 'silent',
    sourcemap: true,
  })
}
