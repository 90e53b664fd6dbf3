/**
 * `prepack` and `prepare`: builds the package for a tarball, and where npm installs it into another project by a git URL or
 * a path. npm also runs `prepare` after `npm ci` in this folder, where nothing is built: tests and tools read the sources.
 * Plain JavaScript, because the tools may be missing yet.
 */
import { execSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../../..', import.meta.url)).replace(/[\\/]$/, '')
const hasTools = existsSync(join(root, 'node_modules/rollup'))

/** test/package/install/fresh-clone.ts checks that these build the same bytes as all development dependencies. */
const buildTools = [
  '@exodus/bytes',
  '@types/node',
  'esbuild',
  'rollup',
  'rollup-plugin-dts',
  'typescript',
  'typescript-native',
]
const buildInputs = [
  'package.json',
  'tsconfig.json',
  'tsconfig.base.json',
  'tsconfig.build.json',
  'packages',
]
const install = 'ci --include=dev --include=optional --no-audit --no-fund --loglevel=error'

/** Runs npm in this folder, whatever the npm that runs us was told about the other project. */
function npm(args, cwd) {
  execSync(`npm ${args} --no-global --no-dry-run`, { cwd, stdio: 'inherit' })
}

/** Installs the build tools at the versions of our lock file. npm leaves out the entries that nothing depends on. */
function installBuildTools(folder) {
  const lock = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'))
  const entries = Object.entries(lock.packages)
  const versions = lock.packages[''].devDependencies
  const manifest = {
    devDependencies: Object.fromEntries(buildTools.map((name) => [name, versions[name]])),
    overrides: { 'rollup-plugin-dts': { rollup: '$rollup' } },
  }
  const foreign = entries.filter(([path, { link }]) => path.startsWith('node_modules/') && !link)
  const packages = { '': manifest, ...Object.fromEntries(foreign) }
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest))
  writeFileSync(join(folder, 'package-lock.json'), JSON.stringify({ ...lock, packages }))
  if (existsSync(join(root, '.npmrc'))) cpSync(join(root, '.npmrc'), join(folder, '.npmrc'))
  npm(`${install} --ignore-scripts`, folder)
  // As workspaces, our packages would bring their optional peers, such as the clouds' SDKs.
  for (const [path, { resolved }] of entries.filter(([, { link }]) => link)) {
    linkFolder(join(folder, resolved), join(folder, path))
  }
}

function linkFolder(target, path) {
  for (const folder of [target, dirname(path)]) mkdirSync(folder, { recursive: true })
  // On Windows, a junction needs no privilege.
  symlinkSync(target, path, 'junction')
}

/** Builds `dist` from a copy of the sources, so that the checkout is not left with half of a `node_modules`. */
function buildInCopy() {
  const copy = realpathSync(mkdtempSync(join(tmpdir(), 'conclave-build-')))
  try {
    installBuildTools(copy)
    for (const name of buildInputs) cpSync(join(root, name), join(copy, name), { recursive: true })
    linkFolder(join(root, 'dist'), join(copy, 'dist'))
    npm('run build', copy)
  } finally {
    rmSync(copy, { recursive: true, force: true, maxRetries: 5 })
  }
}

function buildForTarball() {
  if (hasTools) npm('run build', root)
  else buildInCopy()
}

/** A project that links to this folder finds the dependencies, and the types of the frameworks, in our `node_modules`. */
function buildForProject() {
  if (!hasTools) npm(install, root)
  npm('run build', root)
}

// INIT_CWD is where npm was started.
const { INIT_CWD, npm_command: command, npm_lifecycle_event: script } = process.env

if (script === 'prepack') buildForTarball()
else if (command === 'pack') {
  // For a git URL, npm runs no `prepack`.
  if (!existsSync(`${root}/dist/index.cjs`)) buildForTarball()
} else if (INIT_CWD !== root) buildForProject()
