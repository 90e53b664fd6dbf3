/** Loads the SDK of a cloud, which is an optional dependency, in a way that bundlers do not follow. */
import { realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { argv } from 'node:process'
import { CoordinationError } from '@conclave/core/internal'

/** The files beside which the SDK may be installed. A global command is a link, and pnpm links the SDK beside Conclave. */
const origins: readonly (() => string)[] = [
  () => argv[1] ?? '',
  () => 'package.json',
  () => realpathSync(argv[1] ?? ''),
  // This throws in an ES module.
  () => __filename,
]

/** Throws `BAD_OPTION` if the package is missing. `user` says what needs it. */
export function loadSdk(name: string, user: string): unknown {
  for (const origin of origins) {
    let require: NodeJS.Require
    try {
      require = createRequire(resolve(origin()))
      require.resolve(name)
    } catch {
      continue
    }
    return require(name)
  }
  throw new CoordinationError(
    'BAD_OPTION',
    `${user} needs the package ${name}: run \`npm install ${name}\``,
  )
}
