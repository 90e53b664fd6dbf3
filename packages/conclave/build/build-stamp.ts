/**
 * Tells whether a build would change nothing. `npm pack`, `npm run api` and several tests all begin with a build, which
 * takes half a minute.
 */
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../../../', import.meta.url))
const stamp = join(root, 'node_modules/.cache/build-stamp')

/** Matches the files in `dist` that the build writes. The executable and the API reference may be there too. */
export const builtFile = /^[^\\/]+\.([cm]js(\.map)?|d\.[cm]ts)$|^sources.+\.ts$/

/** Returns true if no input and no output has changed since `stampBuild`. */
export function isBuildCurrent(): boolean {
  return existsSync(stamp) && readFileSync(stamp, 'utf8') === hashOfInputs() + hashOfOutputs()
}

/** Records a finished build. `inputs` is the hash from before it, because a source may have been edited meanwhile. */
export function stampBuild(inputs: string): void {
  mkdirSync(dirname(stamp), { recursive: true })
  writeFileSync(stamp, inputs + hashOfOutputs())
}

export function hashOfInputs(): string {
  const settings = readdirSync(root).filter((name) => /^(package|tsconfig).*\.json$/.test(name))
  return hashOf([...settings, ...inPackages('src'), ...inPackages('build')])
}

function hashOfOutputs(): string {
  const built = filesIn('dist').filter((path) => builtFile.test(relative('dist', path)))
  return hashOf([...built, ...inPackages('dist')])
}

function inPackages(folder: string): string[] {
  const packages = readdirSync(join(root, 'packages'))
  return packages.flatMap((name) => filesIn(join('packages', name, folder)))
}

function filesIn(folder: string): string[] {
  if (!existsSync(join(root, folder))) return []
  return readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(root, join(entry.parentPath, entry.name)))
}

function hashOf(paths: readonly string[]): string {
  const hash = createHash('sha256')
  for (const path of paths.toSorted()) hash.update(path).update(readFileSync(join(root, path)))
  return hash.digest('hex')
}
