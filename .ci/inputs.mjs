/**
 * `node .ci/inputs.mjs PATH…` prints the files on which the programs at these paths depend, each with the hash of its content.
 *
 * Those are the product and its settings, these paths, and every file or folder that they name in a string, directly or
 * through others. That covers imports, programs that are started, and pages of the manual. `.` stands for all files.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'

const { dirname, join } = posix
const paths = process.argv.slice(2)
const git = (args, input) => execFileSync('git', args, { input, encoding: 'utf8' }).trimEnd()
// A new file counts before it is committed, and a deleted one no longer does.
const files = git(['ls-files', '--cached', '--others', '--exclude-standard'])
  .split('\n')
  .filter((file) => existsSync(file))
  .sort()
/** The files, and their folders. */
const existing = new Set(
  files.flatMap((file) => file.split('/').map((_, at, names) => names.slice(0, at + 1).join('/'))),
)
/** Everything else is an input of every program. */
const optional = /^(bench|docs|examples|test|\.github|packages\/[^/]+\/test)(\/|$)|^[^/]+\.md$/
/** So are these, but not the programs that they name: each group starts only one of those. */
const starters = ['test/system/acceptance.ts', 'test/support/run-named.ts']
const inputs = new Set(
  files.filter((file) => paths.includes('.') || !optional.test(file) || starters.includes(file)),
)

const visited = new Set()

function add(path) {
  if (visited.has(path)) return
  visited.add(path)
  // No program runs the tests that lie beside it.
  const folder = `${path}/`
  const isBelow = (file) => file.startsWith(folder) && !file.endsWith('.test.ts')
  for (const file of files) {
    if (inputs.has(file) || (file !== path && !isBelow(file))) continue
    inputs.add(file)
    if (/\.[cm]?[jt]s$/.test(file)) for (const named of pathsIn(file)) add(named)
  }
}

function pathsIn(file) {
  const folder = dirname(file)
  const code = readFileSync(file, 'utf8').replace(/^\s*(\/\/|\/?\*).*/gm, '')
  // The constant start of a template names a folder.
  const named = [...code.matchAll(/(?:['"`]|\$\{root\}\/?)((?:\.+\/)*\w[\w./-]*)/g)]
    .flatMap(([, text]) => [join(folder, text), text])
    .map((path) => path.replace(/\/$/, ''))
    .filter((path) => optional.test(path) && path !== 'test' && existing.has(path))
  // A computed name can be that of any neighbour.
  const isComputed = /new URL\((?!'|\$|import\.meta)[^\n]*import\.meta|import\(`/.test(code)
  const isNeighbour = (one) => dirname(one) === folder && !one.endsWith('.test.ts')
  return isComputed ? [...named, ...files.filter(isNeighbour)] : named
}

for (const path of paths) {
  if (path !== '.' && !existing.has(path))
    throw new Error(`${path} does not exist: correct inputs_of in .ci/run`)
  add(path)
}
const chosen = files.filter((file) => inputs.has(file))
const hashes = git(['hash-object', '--stdin-paths'], chosen.join('\n')).split('\n')
console.log(chosen.map((file, index) => `${hashes[index]} ${file}`).join('\n'))
