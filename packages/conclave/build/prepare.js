/**
 * `prepare`: builds the package where npm installs it from this folder into another project, by a git URL
 * or by a path. npm also runs it after `npm ci` in this folder, where nothing is built: tests and tools read
 * the sources. Plain JavaScript, because the tools may be missing yet.
 */
import { execSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../../..', import.meta.url)).replace(/[\\/]$/, '')

/** Runs npm here, whatever the npm that runs us was told about the other project. */
function npm(args) {
  execSync(`npm ${args}`, { cwd: root, stdio: 'inherit' })
}

// Where npm was started.
if (process.env.INIT_CWD !== root) {
  if (!existsSync(`${root}/node_modules/tsx`)) npm('ci --include=dev --no-global')
  npm('run build --no-global')
}
