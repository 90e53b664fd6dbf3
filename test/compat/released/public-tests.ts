/** Finds the tests of a checkout that need nothing of Conclave but the public entries of the package. */
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { build, type Plugin } from 'esbuild'
import { entriesOf } from './released-sources.ts'

/** Matches the import of an internal package, or of a source file by its path. */
const internal = /^@conclave\/|^\..*\/(src|build)\//

/**
 * Matches a time limit of 10 s or more in bundled code: the options `{ timeout: 30_000 }` of a test, that field in the options
 * of a wait, or `60_000` after the function of either.
 */
const timeLimit = /,\{timeout:\d+e4\}(?=,)|(?<=\btimeout:)(\d+e4|15e3)|(?<=[})]),\d+e4(?=\))/g
/** Matches the `timeoutMs` of `ready`. */
const readyLimit = /(?<=\.ready\(\{timeoutMs:)\d+e[34]/g
/** Matches the title of a test or of a `describe` block. */
const title = /(?<=\b(?:test|describe)\d*(?:\.each\(\w+\))?\()"(?:[^"\\]|\\.)*"(?=,)/g

/** Bundles a test with what it uses of its helpers. Of all other imports, only those remain that this code uses. */
function usedCode(checkout: string): Plugin {
  const entries = new Map([...entriesOf(checkout)].map(([name, source]) => [source, name]))
  return {
    name: 'used-code',
    setup(bundling) {
      bundling.onResolve({ filter: /^[^.]|\/(src|build)\// }, ({ path, kind, resolveDir }) => {
        if (kind === 'entry-point') return undefined
        const name = entries.get(resolve(resolveDir, path)) ?? path
        return { path: name, external: true, sideEffects: false }
      })
      // Otherwise the bundler keeps every constant that a helper computes, used or not.
      bundling.onLoad({ filter: /\.ts$/ }, ({ path }) => ({
        contents: readFileSync(path, 'utf8').replace(
          /^export const \w+ = (?=\w+\()/gm,
          '$&/* @__PURE__ */ ',
        ),
        loader: 'ts',
      }))
    },
  }
}

/**
 * Returns the path of each such test file, and a hash of the code that it runs. Types, comments, titles, time limits, and
 * the locations of its helpers do not change the hash.
 */
export async function publicTests(checkout: string): Promise<Map<string, string>> {
  const folders = readdirSync(join(checkout, 'packages')).map((name) => `packages/${name}/test`)
  const entryPoints = [...folders, 'test']
    .filter((folder) => existsSync(join(checkout, folder)))
    .flatMap((folder) =>
      readdirSync(join(checkout, folder), { recursive: true, encoding: 'utf8' })
        .filter((path) => path.endsWith('.test.ts'))
        .map((path) => join(folder, path)),
    )
  const { metafile, outputFiles } = await build({
    absWorkingDir: checkout,
    entryPoints,
    outdir: 'bundled',
    bundle: true,
    write: false,
    metafile: true,
    minifyWhitespace: true,
    format: 'esm',
    platform: 'node',
    logLevel: 'error',
    plugins: [usedCode(checkout)],
  })
  const found = new Map<string, string>()
  for (const { path, text } of outputFiles) {
    const { entryPoint, imports } = metafile.outputs[relative(checkout, path)]!
    const names = imports.map((one) => one.path)
    if (names.some((name) => internal.test(name))) continue
    if (!names.some((name) => /^conclave(\/|$)/.test(name))) continue
    const code = text.replace(timeLimit, '').replace(readyLimit, '').replace(title, '')
    found.set(entryPoint!, createHash('sha256').update(code).digest('hex'))
  }
  return found
}
