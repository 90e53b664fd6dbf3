/**
 * `prepack` and `prepare`: builds the package for a tarball, and where npm installs it into another project by a git URL or
 * a path. npm also runs `prepare` after `npm ci` in this folder, where nothing is built: tests and tools read the sources.
 * Plain JavaScript, because the tools may be missing yet.
 */
import { execSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../../..', import.meta.url)).replace(/[\\/]$/, '')

/** Runs npm here, whatever the npm that runs us was told about the other project. */
function npm(args) {
  execSync(`npm ${args}`, { cwd: root, stdio: 'inherit' })
}

function build() {
  if (!existsSync(`${root}/node_modules/tsx`)) npm('ci --include=dev --no-global --loglevel=error')
  npm('run build --no-global')
}

// INIT_CWD is where npm was started.
const { INIT_CWD, npm_command: command, npm_lifecycle_event: script } = process.env

if (script === 'prepack') build()
else if (command === 'pack') {
  // For a git URL, npm runs no `prepack`.
  if (!existsSync(`${root}/dist/index.cjs`)) build()
} else if (INIT_CWD !== root) build()
