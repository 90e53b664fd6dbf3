/**
 * `prepack`, `prepare` and `postpack`: builds the package for a tarball, and where npm installs it into another project by a git
 * URL or a path. npm also runs `prepare` after `npm ci` in this folder, where nothing is built: tests and tools read
 * the sources. Plain JavaScript, because the tools may be missing yet.
 */
import { execSync } from 'node:child_process'
import { existsSync, readFileSync, renameSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../../..', import.meta.url)).replace(/[\\/]$/, '')

/** Runs npm here, whatever the npm that runs us was told about the other project. */
function npm(args) {
  execSync(`npm ${args}`, { cwd: root, stdio: 'inherit' })
}

/**
 * Takes the script `prepare` out of package.json, or puts it back. npm never runs it for a tarball, but warns of it as
 * an install script. The line is constant, so the next `npm pack` repairs the file after one that was killed.
 */
function setPrepare(isPresent) {
  const line = '    "prepare": "node packages/conclave/build/prepare.js",'
  const path = `${root}/package.json`
  const text = readFileSync(path, 'utf8')
  const eol = text.includes('\r\n') ? '\r\n' : '\n'
  const lines = text.split(eol).filter((one) => one !== line)
  if (isPresent)
    lines.splice(
      lines.findIndex((one) => one.includes('"postpack":')),
      0,
      line,
    )
  // Other processes may be reading the file, and a newer time would make the build look outdated.
  const draft = `${path}.${process.pid}`
  const { atime, mtime } = statSync(path)
  writeFileSync(draft, lines.join(eol))
  utimesSync(draft, atime, mtime)
  renameSync(draft, path)
}

function build() {
  if (!existsSync(`${root}/node_modules/tsx`)) npm('ci --include=dev --no-global --loglevel=error')
  npm('run build --no-global')
}

// INIT_CWD is where npm was started.
const { INIT_CWD, npm_command: command, npm_lifecycle_event: script } = process.env

if (script === 'prepack') build()
else if (script === 'postpack') setPrepare(true)
else if (command === 'pack') {
  // For a git URL, npm runs no `prepack`.
  if (!existsSync(`${root}/dist/index.cjs`)) build()
  setPrepare(false)
} else if (INIT_CWD !== root) build()
