/**
 * `npm run build`: puts into `dist` what the package `conclave` is to those who install it: the
 * sources of all packages in a few files, as CommonJS, which both `import` and `require` load, with
 * their types and source maps (ADR 0019). It does nothing if `dist` is current.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { basename, dirname, join, normalize, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build as bundleFiles, transform } from 'esbuild'
import {
  rollup,
  type Plugin,
  type PreRenderedChunk,
  type RollupLog,
  type RollupOutput,
} from 'rollup'
import { dts } from 'rollup-plugin-dts'
import { outsideOfBundle } from '../../runtime/src/bundle-advice.ts'
import { builtFile, hashOfInputs, isBuildCurrent, stampBuild } from './build-stamp.ts'
import { workerScriptModule, workerScriptOf } from './bundle-worker.ts'

const root = fileURLToPath(new URL('../../../', import.meta.url))
const dist = join(root, 'dist')

interface Manifest {
  readonly exports: Readonly<
    Record<string, string | { '@conclave/source': string; default: string }>
  >
  readonly engines: { readonly node: string }
  readonly dependencies: Readonly<Record<string, string>>
  readonly peerDependencies: Readonly<Record<string, string>>
}
const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as Manifest
const minNode = manifest.engines.node.replace('>=', '')

/** The sources of the exports, by the names that they have in `dist`. */
const entries: Record<string, string> = {}
for (const target of Object.values(manifest.exports)) {
  if (typeof target === 'string') continue
  entries[basename(target.default, '.cjs')] = join(root, target['@conclave/source'])
}

const external = [
  /^node:/,
  ...Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies }).map(
    (name) => new RegExp(`^${name}(/|$)`),
  ),
]

/** Returns the source that an import names, if it names one of our packages. */
function sourceOfPackage(target: string): string | undefined {
  const [, name, entry = 'index'] =
    /^(?:@conclave\/([\w-]+)|conclave)(?:\/([\w-]+))?$/.exec(target) ?? []
  if (name !== undefined) return join(root, 'packages', name, 'src', `${entry}.ts`)
  if (entry.startsWith('internal')) return join(root, 'packages/conclave/src', `${entry}.ts`)
  return target.startsWith('conclave') ? entries[entry] : undefined
}

/** Copies what we use of `@exodus/bytes` into `dist`, with its licence. It has only ES modules, which Jest cannot load (ADR 0073). */
const decoder: Plugin = {
  name: 'decoder',
  resolveId: (target) => (target.startsWith('@exodus/bytes/') ? `\0${target}` : null),
  async load(id) {
    if (!id.startsWith('\0@exodus/bytes/')) return null
    const { outputFiles } = await bundleFiles({
      absWorkingDir: root,
      entryPoints: [id.slice(1)],
      bundle: true,
      format: 'esm',
      platform: 'node',
      write: false,
      // Jest's environment for jsdom lacks this global.
      banner: { js: "import { TextDecoder } from 'node:util'" },
    })
    return { code: outputFiles[0]?.text ?? '', map: { mappings: '' } }
  },
  banner({ moduleIds }) {
    if (!moduleIds.some((id) => id.startsWith('\0@exodus/bytes/'))) return ''
    const licence = readFileSync(join(root, 'node_modules/@exodus/bytes/LICENSE'), 'utf8')
    return `/*! This file contains parts of @exodus/bytes.\n\n${licence}*/`
  },
}

/** Reads our sources: finds the packages, takes the types away, says where the worker is. */
const sources: Plugin = {
  name: 'sources',
  resolveId: (target, importer) =>
    sourceOfPackage(target) ?? (importer === undefined ? null : join(importer, '..', target)),
  async transform(code, path) {
    if (workerScriptModule.test(path)) {
      const code = workerScriptOf("{ file: require('node:path').join(__dirname, 'worker.cjs') }")
      return { code, map: { mappings: '' } }
    }
    if (!path.endsWith('.ts')) return null
    return transform(code, {
      loader: 'ts',
      target: `node${minNode}`,
      sourcefile: path,
      sourcemap: true,
    })
  },
}

/**
 * Comes first in every file. An older Node.js would fail later, at some missing feature; Bun and Deno report versions of their own
 * choice. And within a bundle of ES modules nothing of Node can be required, and what the bundler says of it names no way out.
 */
const hostCheck = `if (typeof process === 'object' && parseInt(process.versions?.node) < ${minNode} && !process.versions.bun && !process.versions.deno) {
  throw new Error('conclave needs Node.js ${minNode} or later, and this is ' + process.version + ': upgrade Node.js');
}
try {
  require('node:module');
} catch (cause) {
  throw new Error(${JSON.stringify(`conclave cannot run inside a bundle of ES modules: ${outsideOfBundle}`)}, { cause });
}
`

/**
 * Hides Node's modules from the tracer of Next.js. It takes `path.join(dir, name)` or `new Worker(file)` for a use of every
 * file in `dist`, and then fails at the declarations.
 */
const untraced: Plugin = {
  name: 'untraced',
  renderChunk: (code) => ({
    code: code.replace(/^(var \S+ = )(require\('node:[\w/]+'\));$/gm, '$1Object($2);'),
    // These lines have no source, and no other line moves.
    map: null,
  }),
}

/** `dist/sources` has a copy of each source that a map names, so that a mapped stack frame names a file that exists. */
const withMaps = {
  sourcemap: true,
  sourcemapExcludeSources: true,
  sourcemapPathTransform: (path: string) => path.replace(/^\.\.[\\/]packages/, 'sources'),
}

/** Names a shared file after the package that most of it comes from, for stack frames without source maps. */
function chunkName({ moduleIds }: PreRenderedChunk): string {
  const owners = moduleIds
    .filter((id) => id.startsWith(root))
    .map((id) => relative(join(root, 'packages'), id).split(sep)[0] ?? '')
  const countOf = (owner: string): number => owners.filter((one) => one === owner).length
  return `${owners.toSorted((a, b) => countOf(b) - countOf(a))[0] ?? 'conclave'}-[name].cjs`
}

/** An import that leads nowhere would be found by whoever installs the package. */
function failOnWarning(warning: RollupLog): never {
  throw new Error(warning.message)
}

async function bundleProgram(): Promise<RollupOutput> {
  const bundle = await rollup({
    input: {
      ...entries,
      main: join(root, 'packages/cli/src/main.ts'),
      worker: join(root, 'packages/conclave/src/thread/worker-side/program.ts'),
      'webpack-sdks': join(root, 'packages/conclave/src/archive/sdk/webpack-sdks.ts'),
    },
    external,
    plugins: [decoder, sources, untraced],
    treeshake: { moduleSideEffects: false },
    // Nothing but a shell may load `main`, which runs a command.
    preserveEntrySignatures: 'strict',
    onwarn: failOnWarning,
  })
  const output = await bundle.generate({
    dir: dist,
    format: 'cjs',
    entryFileNames: '[name].cjs',
    chunkFileNames: chunkName,
    ...withMaps,
    intro: hostCheck,
    hoistTransitiveImports: false,
    // Jest can require, and not import.
    dynamicImportInCjs: false,
  })
  await bundle.close()
  return output
}

/** Writes the declarations of every source into `folder`. Types are checked by `npm run check:types`. */
async function emitDeclarations(folder: string): Promise<void> {
  const manifestPath = createRequire(import.meta.url).resolve('typescript-native/package.json')
  const args = [join(manifestPath, '../bin/tsc'), '-p', 'tsconfig.build.json', '--outDir', folder]
  const compiler = spawn(process.execPath, args, { cwd: root, stdio: 'inherit' })
  await once(compiler, 'exit')
  if (compiler.exitCode !== 0) throw new Error('tsc could not write the declarations')
}

async function bundleTypes(folder: string): Promise<RollupOutput> {
  await emitDeclarations(folder)
  const declarationOf = (source: string): string => source.replace(/\.ts$/, '.d.ts')
  const moved = (source: string): string => declarationOf(join(folder, relative(root, source)))
  // Given sources, the plugin would compile them itself.
  const input = Object.fromEntries(
    Object.entries(entries).map(([name, source]) => [name, moved(source)]),
  )
  const declarations: Plugin = {
    name: 'declarations',
    resolveId(target, importer) {
      const source = sourceOfPackage(target)
      if (source !== undefined) return moved(source)
      return importer === undefined ? null : declarationOf(join(importer, '..', target))
    },
  }
  const bundle = await rollup({ input, external, plugins: [declarations, dts()] })
  // A shared chunk is named after a module, without its last extension only.
  const names = ({ name }: { name: string }): string => `${name.replace(/\.d$/, '')}.d.cts`
  const output = await bundle.generate({ dir: dist, entryFileNames: names, chunkFileNames: names })
  await bundle.close()
  return output
}

/**
 * Leaves a file alone that would not change: `npm pack` and an installation from this folder build again, while other
 * processes may be running the package.
 */
function write(path: string, text: string): void {
  if (existsSync(path) && readFileSync(path, 'utf8') === text) return
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text, { mode: text.startsWith('#!') ? 0o755 : 0o644 })
}

function writeDist(outputs: readonly RollupOutput[]): void {
  const files = outputs.flatMap(({ output }) => output)
  for (const file of files) {
    write(join(dist, file.fileName), file.type === 'chunk' ? file.code : String(file.source))
  }
  const copies = files.flatMap((file) => (file.type === 'chunk' ? (file.map?.sources ?? []) : []))
  for (const copy of copies) {
    write(join(dist, copy), readFileSync(join(root, copy.replace('sources', 'packages')), 'utf8'))
  }
  const names = new Set([...files.map((file) => file.fileName), ...copies].map(normalize))
  for (const name of readdirSync(dist, { recursive: true, encoding: 'utf8' })) {
    if (builtFile.test(name) && !names.has(name)) rmSync(join(dist, name))
  }
}

/** Programs outside the repository load `packages/conclave/dist/*.js` and run `packages/cli/dist/main.js`. */
function writeForwards(): void {
  for (const name of Object.keys(entries)) {
    const text = `export * from '../../../dist/${name}.cjs'\n`
    for (const type of ['js', 'd.ts'])
      write(join(root, `packages/conclave/dist/${name}.${type}`), text)
  }
  const main = "#!/usr/bin/env node\nimport '../../../dist/main.cjs'\n"
  write(join(root, 'packages/cli/dist/main.js'), main)
}

async function build(): Promise<void> {
  const inputs = hashOfInputs()
  const scratch = mkdtempSync(join(tmpdir(), 'conclave-types-'))
  try {
    writeDist(await Promise.all([bundleTypes(scratch), bundleProgram()]))
  } finally {
    rmSync(scratch, { recursive: true })
  }
  writeForwards()
  stampBuild(inputs)
}

if (!isBuildCurrent()) await build()
